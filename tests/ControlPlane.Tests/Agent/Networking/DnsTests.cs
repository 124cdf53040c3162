using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using ControlPlane.Agent.Networking.Dns;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Harness;
using ControlPlane.Tests.Controllers.Scheduling;
using CsCheck;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Agent.Networking;

public sealed class DnsTests
{
    private static readonly ClusterZone Names = new(
        [
            Read<Service>("{'metadata':{'namespace':'shop','name':'my-db','annotations':{"
                + "'controlplane.dev/dns-aliases':'my_db,a.example.org,web,b.,c'}},'spec':{'clusterIP':'10.96.0.8'}}"),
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
            SliceOf("web", "{'addresses':['10.244.0.2']},{'addresses':['10.244.0.4'],'hostname':'web-0'},"
                + "{'addresses':['10.244.0.5']},{'addresses':['192.0.2.1']},{'addresses':['fd00::5']}"),
            SliceOf("my-db", "{'addresses':['10.244.0.4']},{'addresses':['10.244.0.5']}"),
            SliceOf("db", "{'addresses':['fd00::6']}"),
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
    [InlineData("My_DB.shop.svc.cluster.local", "A", "Found 1", "0a600008")]
    [InlineData("a.example.org.shop.svc.cluster.local", "A", "Found 1", "0a600008")]
    [InlineData("example.org.shop.svc.cluster.local", "A", "NoSuchName 0", "")]
    [InlineData("c.shop.svc.cluster.local", "A", "NoSuchName 0", "")]
    [InlineData("my_db.other.svc.cluster.local", "A", "NoSuchName 0", "")]
    [InlineData("a.example.org", "A", "ServerFailure 0", "")]
    [InlineData("db-0.db.shop.svc.cluster.local", "A", "Found 1", "0af40002")]
    [InlineData("fd00--6.db.shop.svc.cluster.local", "Aaaa", "Found 1", "fd00")]
    [InlineData("web-0.web.shop.svc.cluster.local", "A", "Found 1", "0af40004")]
    [InlineData("web-0.web.shop.svc.cluster.local", "Aaaa", "Found 0", "")]
    [InlineData("10-244-0-5.web.shop.svc.cluster.local", "A", "Found 1", "0af40005")]
    [InlineData("10-244-0-6.web.shop.svc.cluster.local", "A", "NoSuchName 0", "")]
    [InlineData("2.0.244.10.in-addr.arpa", "Ptr", "Found 1", "0464622d30" + "026462")]
    [InlineData("4.0.244.10.in-addr.arpa", "Ptr", "Found 1", "057765622d30" + "03776562")]
    [InlineData("5.0.244.10.in-addr.arpa", "Ptr", "Found 1", "2d35" + "056d792d6462")]
    [InlineData("3.0.244.10.in-addr.arpa", "Ptr", "NoSuchName 0", "")]
    [InlineData("9.9.96.10.in-addr.arpa", "Ptr", "NoSuchName 0", "")]
    [InlineData("1.2.0.192.in-addr.arpa", "Ptr", "ServerFailure 0", "")]
    public async Task Names_resolve_as_in_Kubernetes(string name, string type, string outcome, string hexInResponse)
    {
        var question = Query(name, Enum.Parse<RecordType>(type));
        var response = (await Resolver().ResolveAsync(question, isTcp: true, default))!;
        Assert.Equal(outcome, $"{(DnsRcode)(response[3] & 15)} {response[7]}");
        Assert.Contains(hexInResponse, Convert.ToHexStringLower(response[question.Length..]));
    }

    [Fact]
    public void The_name_of_an_endpoint_takes_little_memory()
    {
        var ids = Enumerable.Range(1, 150).ToList();
        var pods = Enumerable.Range(1, 200).ToList();
        var services = ids.Select(id => ServiceOf($"s{id}", $"'clusterIP':'10.96.0.{id}'")).ToList();
        var slices = ids.Select(id => SliceOf($"s{id}",
            string.Join(',', pods.Select(pod => $"{{'addresses':['10.244.{id}.{pod}']}}")))).ToList();
        var before = GC.GetAllocatedBytesForCurrentThread();
        var zone = new ClusterZone(services, slices);
        Assert.InRange((GC.GetAllocatedBytesForCurrentThread() - before) / 30_000, 0, 250);
        Assert.Single(zone.Find("10-244-150-200.s150.shop.svc.cluster.local")!);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task An_external_name_is_forwarded_to_the_first_upstream_that_responds(bool isTcp)
    {
        await using var outside = new DnsServer(Resolver(), 0, 0, TimeProvider.System, NullLogger.Instance);

        // Refuses both protocols: it never listens, and its UDP socket is connected elsewhere.
        using var rejecting =
            new Socket(AddressFamily.InterNetwork, isTcp ? SocketType.Stream : SocketType.Dgram, default);
        rejecting.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        if (!isTcp) rejecting.Connect(outside.Udp);
        var resolver = new ClusterResolver(
            () => [(IPEndPoint)rejecting.LocalEndPoint!, isTcp ? outside.Tcp : outside.Udp], new FakeTimeProvider());
        var question = Query("7.0.96.10.in-addr.arpa", RecordType.Ptr);
        Assert.Equal(await Resolver().ResolveAsync(question, isTcp, default),
            await resolver.ResolveAsync(question, isTcp, default).OrTimeoutAsync());
    }

    [Theory]
    [InlineData(2, 0x11, DnsRcode.NotImplemented)]
    [InlineData(5, 2, DnsRcode.FormatError)]
    [InlineData(18, 3, DnsRcode.Refused)]
    public async Task Other_opcodes_counts_and_classes_get_an_error(int at, byte value, object outcome)
    {
        var question = Query("a", RecordType.Txt);
        question[at] = value;
        var response = (await Resolver().ResolveAsync(question, isTcp: false, default))!;
        Assert.Equal((outcome, question[2] | 0x80), ((DnsRcode)(response[3] & 15), response[2]));
    }

    [Fact]
    public void With_EDNS_a_long_response_fits_one_datagram_and_has_an_OPT_record()
    {
        byte[] opt = [0, 0, 41, 16, 0, 0, 0, 0, 0, 0, 0];
        byte[] query = [.. Query("a", RecordType.A), .. opt];
        query[11] = 1;
        var question = DnsQuery.Read(query)!;
        var response = question.BuildResponse(
            DnsRcode.Found, Enumerable.Repeat(DnsRecord.Address(IPAddress.Any), 60), question.DatagramSizeBytes);
        Assert.Equal((0, 60, 1), (response[2] & 2, response[7], response[11]));
        Assert.Equal(opt, response[^opt.Length..]);
        query[^5] = 1;
        Assert.Equal(DnsRcode.BadVersion, DnsQuery.Read(query)!.Rejection);
    }

    [Fact]
    public async Task An_ExternalName_is_followed_upstream_for_any_type()
    {
        using var upstream = new UdpClient(new IPEndPoint(IPAddress.Loopback, 0));
        var resolver = new ClusterResolver(() => [(IPEndPoint)upstream.Client.LocalEndPoint!], new FakeTimeProvider());
        resolver.Set(Names);
        var answering = resolver.ResolveAsync(Query("mail.shop.svc.cluster.local", RecordType.Mx), false, default);
        var query = await upstream.ReceiveAsync();

        // Preference 10, and "mx" followed by a pointer to "example.test" in the question.
        byte[] response = [.. query.Buffer, 0xc0, 12, 0, 15, 0, 1, 0, 0, 0, 60, 0, 7, 0, 10, 2, 109, 120, 0xc0, 17];
        response[2] = 0x81;
        response[7] = 1;
        await upstream.SendAsync(response, query.RemoteEndPoint);
        var result = (await answering)!;
        Assert.Equal(2, result[7]);
        Assert.EndsWith(
            $"000A{Convert.ToHexString(DnsRecord.Encode("mx.example.test"))}", Convert.ToHexString(result));

        Gen.Select(Gen.Int[0, response.Length], Gen.Int[0, response.Length - 1], Gen.Byte).ForAll((length, at, value) =>
        {
            byte[] changed = [.. response[..at], value, .. response[(at + 1)..]];
            return (DnsResponse.Read(changed[..length], query.Buffer)?.Records.Count ?? 0) <= 1;
        }, cases: 5_000);
    }

    [Fact]
    public void A_response_that_exceeds_a_datagram_is_marked_truncated()
    {
        var response = DnsQuery.Read(Query("a", RecordType.A))!
            .BuildResponse(DnsRcode.Found, Enumerable.Repeat(DnsRecord.Address(IPAddress.Any), 100), 512);
        Assert.Equal((2, 30, 19 + 30 * 16), (response[2] & 2, response[7], response.Length));
    }

    [Fact]
    public void A_truncated_or_corrupt_query_is_parsed_or_rejected()
    {
        var whole = Query("web.shop.svc.cluster.local", RecordType.A);
        Gen.Select(Gen.Int[0, whole.Length], Gen.Int[0, whole.Length - 1], Gen.Byte).ForAll((length, at, value) =>
        {
            byte[] changed = [.. whole[..at], value, .. whole[(at + 1)..]];
            return (DnsQuery.Read(changed.AsSpan(0, length))?.Head.Length ?? 0) <= length;
        }, cases: 5_000);
    }

    [Theory]
    [InlineData("",
        "nameserver 10.244.0.0|search a.svc.cluster.local svc.cluster.local cluster.local lan|options ndots:5|")]
    [InlineData("'dnsPolicy':'Default','dnsConfig':{'options':[{'name':'ndots','value':'2'}]}",
        "nameserver 10.0.0.1|search lan|options ndots:2|")]
    [InlineData("'dnsPolicy':'None','dnsConfig':{'nameservers':['10.9.9.9']}", "nameserver 10.9.9.9|")]
    public void A_pod_uses_the_name_servers_of_its_dnsPolicy(string spec, string lines) => Assert.Equal(
        lines.Replace('|', '\n'), ResolvConf.Parse("nameserver 10.0.0.1 # ours\nsearch\tlan\noptions ndots:1")
            .For(Read<Pod>($"{{'metadata':{{'namespace':'a'}},'spec':{{ {spec} }} }}"), IPAddress.Parse("10.244.0.0"))
            .ToString());

    private static ClusterResolver Resolver()
    {
        var resolver = new ClusterResolver(() => [], new FakeTimeProvider()) { Ranges = ClusterRanges.Default };
        resolver.Set(Names);
        return resolver;
    }

    private static byte[] Query(string name, RecordType type) =>
        [1, 2, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0, .. DnsRecord.Encode(name), 0, (byte)type, 0, 1];

    private static Service ServiceOf(string name, string spec) =>
        Read<Service>($"{{'metadata':{{'name':'{name}','namespace':'shop'}},'spec':{{ {spec} }} }}");

    private static EndpointSlice SliceOf(string service, string endpoints) => Read<EndpointSlice>(
        $"{{'metadata':{{'namespace':'shop','labels':{{'kubernetes.io/service-name':'{service}'}}}},"
        + $"'endpoints':[{endpoints}]}}");

    private static T Read<T>(string json) where T : class, IResource<T> => Given.Parse(json).Deserialize(T.TypeInfo)!;
}
