using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using ControlPlane.Agent.Names;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Resources;
using ControlPlane.Tests.Controllers.Scheduling;
using CsCheck;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Agent.Names;

public sealed class NameTests
{
    private static readonly ClusterNames Names = new(
        [
            ServiceOf("web", "'clusterIP':'10.96.0.7','ports':[{'name':'http','port':80}]"),
            ServiceOf("db", "'clusterIP':'None'"),
            ServiceOf("mail", "'type':'ExternalName','externalName':'mail.example.test'"),
            ServiceOf("loop", "'type':'ExternalName','externalName':'loop.shop.svc.cluster.local'"),
        ],
        [
            Read<EndpointSlice>("{'metadata':{'namespace':'shop','labels':{'kubernetes.io/service-name':'db'}},"
                + "'ports':[{'name':'sql','port':5432}],'endpoints':[{'addresses':['10.244.0.2'],'hostname':'db-0'},"
                + "{'addresses':['10.244.0.3'],'hostname':'db-1','conditions':{'ready':false}}]}"),
            Read<EndpointSlice>("{'metadata':{'namespace':'shop','labels':{'kubernetes.io/service-name':'db'}},"
                + "'endpoints':[{'addresses':['10.244.0.2'],'hostname':'db-0'}]}"),
        ]);

    [Theory]
    [InlineData("WEB.shop.svc.cluster.local", "A", "Found 1", "0a600007")]
    [InlineData("web.shop.svc.cluster.local", "Aaaa", "Found 0", "")]
    [InlineData("web.other.svc.cluster.local", "A", "NoSuchName 0", "")]
    [InlineData("db.shop.svc.cluster.local", "A", "Found 1", "0af40002")]
    [InlineData("db-1.db.shop.svc.cluster.local", "A", "NoSuchName 0", "")]
    [InlineData("_sql._tcp.db.shop.svc.cluster.local", "Srv", "Found 1", "1538" + "0464622d30" + "026462")]
    [InlineData("7.0.96.10.in-addr.arpa", "Ptr", "Found 1", "03776562")]
    [InlineData("10-244-0-9.shop.pod.cluster.local", "A", "Found 1", "0af40009")]
    [InlineData("loop.shop.svc.cluster.local", "A", "Found 8", "")]
    [InlineData("shop.svc.cluster.local", "A", "Found 0", "0a686f73746d6173746572")]
    [InlineData("_tcp.web.shop.svc.cluster.local", "Srv", "Found 0", "")]
    [InlineData("other.svc.cluster.local", "A", "NoSuchName 0", "0a686f73746d6173746572")]
    [InlineData("cluster.local", "Soa", "Found 1", "0a686f73746d6173746572")]
    [InlineData("dns-version.cluster.local", "Txt", "Found 1", "05312e312e30")]
    [InlineData("web.shop.svc.cluster.local", "Any", "Found 2", "0a600007")]
    [InlineData("cluster.local", "Axfr", "Refused 0", "")]
    [InlineData("mail.shop.svc.cluster.local", "A", "ServerFailure 1", "")]
    [InlineData("example.org", "A", "ServerFailure 0", "")]
    public async Task Names_are_answered_as_in_Kubernetes(string name, string type, string outcome, string hexInAnswer)
    {
        var question = Question(name, Enum.Parse<RecordType>(type));
        var answer = (await Resolver().AnswerAsync(question, isTcp: true, default))!;
        Assert.Equal(outcome, $"{(NameOutcome)(answer[3] & 15)} {answer[7]}");
        Assert.Contains(hexInAnswer, Convert.ToHexStringLower(answer[question.Length..]));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Another_name_is_passed_on_to_the_next_server_that_answers(bool isTcp)
    {
        await using var outside = new NameServer(Resolver(), 0, 0, TimeProvider.System);

        // Refuses both protocols: it never listens, and its UDP socket is connected elsewhere.
        using var refusing =
            new Socket(AddressFamily.InterNetwork, isTcp ? SocketType.Stream : SocketType.Dgram, default);
        refusing.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        if (!isTcp) refusing.Connect(outside.Udp);
        var resolver = new NameResolver(
            () => [(IPEndPoint)refusing.LocalEndPoint!, isTcp ? outside.Tcp : outside.Udp], new FakeTimeProvider());
        var question = Question("7.0.96.10.in-addr.arpa", RecordType.Ptr);
        Assert.Equal(await Resolver().AnswerAsync(question, isTcp, default),
            await resolver.AnswerAsync(question, isTcp, default).WaitAsync(TimeSpan.FromSeconds(60)));
    }

    [Theory]
    [InlineData(2, 0x11, NameOutcome.NotImplemented)]
    [InlineData(5, 2, NameOutcome.FormatError)]
    [InlineData(18, 3, NameOutcome.Refused)]
    public async Task Other_opcodes_counts_and_classes_get_an_error(int at, byte value, object outcome)
    {
        var question = Question("a", RecordType.Txt);
        question[at] = value;
        var answer = (await Resolver().AnswerAsync(question, isTcp: false, default))!;
        Assert.Equal((outcome, question[2] | 0x80), ((NameOutcome)(answer[3] & 15), answer[2]));
    }

    [Fact]
    public void With_EDNS_a_long_answer_fits_one_datagram_and_has_an_OPT_record()
    {
        byte[] opt = [0, 0, 41, 16, 0, 0, 0, 0, 0, 0, 0];
        byte[] query = [.. Question("a", RecordType.A), .. opt];
        query[11] = 1;
        var question = NameQuestion.Read(query)!;
        var answer = question.Answer(
            NameOutcome.Found, Enumerable.Repeat(NameRecord.Address(IPAddress.Any), 60), question.DatagramSizeBytes);
        Assert.Equal((0, 60, 1), (answer[2] & 2, answer[7], answer[11]));
        Assert.Equal(opt, answer[^opt.Length..]);
        query[^5] = 1;
        Assert.Equal(NameOutcome.BadVersion, NameQuestion.Read(query)!.Rejection);
    }

    [Fact]
    public async Task An_ExternalName_is_followed_upstream_for_any_type()
    {
        using var upstream = new UdpClient(new IPEndPoint(IPAddress.Loopback, 0));
        var resolver = new NameResolver(() => [(IPEndPoint)upstream.Client.LocalEndPoint!], new FakeTimeProvider());
        resolver.Set(Names);
        var answering = resolver.AnswerAsync(Question("mail.shop.svc.cluster.local", RecordType.Mx), false, default);
        var query = await upstream.ReceiveAsync();

        // Preference 10, and "mx" followed by a pointer to "example.test" in the question.
        byte[] response = [.. query.Buffer, 0xc0, 12, 0, 15, 0, 1, 0, 0, 0, 60, 0, 7, 0, 10, 2, 109, 120, 0xc0, 17];
        (response[2], response[7]) = (0x81, 1);
        await upstream.SendAsync(response, query.RemoteEndPoint);
        var answer = (await answering)!;
        Assert.Equal(2, answer[7]);
        Assert.EndsWith(
            $"000A{Convert.ToHexString(NameRecord.Encode("mx.example.test"))}", Convert.ToHexString(answer));

        Gen.Select(Gen.Int[0, response.Length], Gen.Int[0, response.Length - 1], Gen.Byte).Sample((length, at, value) =>
        {
            byte[] changed = [.. response[..at], value, .. response[(at + 1)..]];
            return (DnsResponse.Read(changed[..length], query.Buffer)?.Records.Count ?? 0) <= 1;
        }, iter: 5_000);
    }

    [Fact]
    public void An_answer_that_is_too_long_for_a_datagram_says_so()
    {
        var answer = NameQuestion.Read(Question("a", RecordType.A))!
            .Answer(NameOutcome.Found, Enumerable.Repeat(NameRecord.Address(IPAddress.Any), 100), 512);
        Assert.Equal((2, 30, 19 + 30 * 16), (answer[2] & 2, answer[7], answer.Length));
    }

    [Fact]
    public void A_question_that_is_cut_or_changed_is_read_or_refused()
    {
        var whole = Question("web.shop.svc.cluster.local", RecordType.A);
        Gen.Select(Gen.Int[0, whole.Length], Gen.Int[0, whole.Length - 1], Gen.Byte).Sample((length, at, value) =>
        {
            byte[] changed = [.. whole[..at], value, .. whole[(at + 1)..]];
            return (NameQuestion.Read(changed.AsSpan(0, length))?.Head.Length ?? 0) <= length;
        }, iter: 5_000);
    }

    [Theory]
    [InlineData("",
        "nameserver 10.244.0.0|search a.svc.cluster.local svc.cluster.local cluster.local lan|options ndots:5|")]
    [InlineData("'dnsPolicy':'Default','dnsConfig':{'options':[{'name':'ndots','value':'2'}]}",
        "nameserver 10.0.0.1|search lan|options ndots:2|")]
    [InlineData("'dnsPolicy':'None','dnsConfig':{'nameservers':['10.9.9.9']}", "nameserver 10.9.9.9|")]
    public void A_pod_asks_the_servers_that_its_policy_names(string spec, string lines) => Assert.Equal(
        lines.Replace('|', '\n'), ResolverFile.Parse("nameserver 10.0.0.1 # ours\nsearch\tlan\noptions ndots:1")
            .For(Read<Pod>($"{{'metadata':{{'namespace':'a'}},'spec':{{ {spec} }} }}"), IPAddress.Parse("10.244.0.0"))
            .ToString());

    private static NameResolver Resolver()
    {
        var resolver = new NameResolver(() => [], new FakeTimeProvider());
        resolver.Set(Names);
        return resolver;
    }

    private static byte[] Question(string name, RecordType type) =>
        [1, 2, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0, .. NameRecord.Encode(name), 0, (byte)type, 0, 1];

    private static Service ServiceOf(string name, string spec) =>
        Read<Service>($"{{'metadata':{{'name':'{name}','namespace':'shop'}},'spec':{{ {spec} }} }}");

    private static T Read<T>(string json) where T : class, IResource<T> => Given.Parse(json).Deserialize(T.TypeInfo)!;
}
