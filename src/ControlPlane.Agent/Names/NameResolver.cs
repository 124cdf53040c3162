using System.Net;
using System.Net.Sockets;

namespace ControlPlane.Agent.Names;

/// <summary>Resolves names in the cluster domain and forwards all other queries unchanged.</summary>
/// <param name="outside">Returns the upstream servers, in the order to try them.</param>
internal sealed class NameResolver(Func<IEnumerable<IPEndPoint>> outside, TimeProvider time)
{
    public const int Port = 53;

    // ExternalName Services can form a CNAME loop.
    private const int AliasesMax = 8;

    // libc resolvers wait five seconds, which leaves time to try two servers.
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(2);

    private readonly TaskCompletionSource _known = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile ClusterNames? _names;

    /// <summary>Returns the host's name servers.</summary>
    public static IEnumerable<IPEndPoint> ServersOfMachine() => ResolverFile.OfMachine().Servers
        .Where(server => IPAddress.IsValid(server)).Select(server => new IPEndPoint(IPAddress.Parse(server), Port));

    public void Set(ClusterNames names)
    {
        _names = names;
        _known.TrySetResult();
    }

    /// <returns>The response, or null if the message is not a query and should be dropped.</returns>
    public async Task<byte[]?> AnswerAsync(byte[] message, bool isTcp, CancellationToken cancellationToken)
    {
        if (NameQuestion.Read(message) is not { } question) return null;
        var sizeMaxBytes = isTcp ? ushort.MaxValue : question.DatagramSizeBytes;
        if (question.Rejection is { } rejection) return question.Answer(rejection, [], sizeMaxBytes);
        var isInside = ClusterNames.IsInside(question.Name);

        // The first pod on a node can send a query before the agent has listed the Services.
        if (isInside && _names is null) await Task.WhenAny(_known.Task, Task.Delay(Patience, time, cancellationToken));
        var names = _names;
        if (names is not null && (isInside || names.Find(question.Name) is not null))
        {
            return await AnswerFromAsync(names, question, sizeMaxBytes, cancellationToken);
        }

        foreach (var server in isInside ? [] : outside())
        {
            if (await PassOnAsync(server, message, isTcp, cancellationToken) is { } answer) return answer;
        }

        return question.Answer(NameOutcome.ServerFailure, [], sizeMaxBytes);
    }

    private async Task<byte[]> AnswerFromAsync(
        ClusterNames names, NameQuestion question, int sizeMaxBytes, CancellationToken cancellationToken)
    {
        // Stub resolvers do not follow CNAMEs themselves.
        var (records, aliases) = (names.Find(question.Name), new List<NameRecord>());
        while (question.Type is not (RecordType.Cname or RecordType.Any) && aliases.Count < AliasesMax
            && records?.FirstOrDefault() is { Type: RecordType.Cname, Target: { } target } alias)
        {
            aliases.Add(alias);
            if (!ClusterNames.IsInside(target))
            {
                var upstream = await LookUpAsync(target, question.Type, cancellationToken);
                return question.Answer(upstream?.Outcome ?? NameOutcome.ServerFailure,
                    [.. aliases, .. upstream?.Records ?? []], sizeMaxBytes);
            }

            records = names.Find(target);
        }

        // Shuffle, since most clients use the first address.
        var found = (records ?? []).Where(record => record.Type == question.Type || question.Type == RecordType.Any)
            .Shuffle().ToList();
        return question.Answer(records is null ? NameOutcome.NoSuchName : NameOutcome.Found, [.. aliases, .. found],
            sizeMaxBytes, found.Count == 0 && ClusterNames.IsInside(question.Name) ? ClusterNames.Authority : null);
    }

    /// <returns>Null if no upstream server returned a usable response.</returns>
    private async Task<DnsResponse?> LookUpAsync(string name, RecordType type, CancellationToken cancellationToken)
    {
        var query = NameQuestion.NewQuery(name, type);
        async Task<DnsResponse?> AskAsync(IPEndPoint server, bool isTcp) =>
            await PassOnAsync(server, query, isTcp, cancellationToken) is { } bytes
                ? DnsResponse.Read(bytes, query) : null;
        foreach (var server in outside())
        {
            var response = await AskAsync(server, isTcp: false);
            if (response is { IsTruncated: true }) response = await AskAsync(server, isTcp: true);
            if (response is { IsTruncated: false, Outcome: NameOutcome.Found or NameOutcome.NoSuchName })
            {
                return response;
            }
        }

        return null;
    }

    /// <returns>Null if the server did not respond.</returns>
    private async Task<byte[]?> PassOnAsync(
        IPEndPoint server, byte[] message, bool isTcp, CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(Patience, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        try
        {
            using var socket = new Socket(
                server.AddressFamily, isTcp ? SocketType.Stream : SocketType.Dgram, ProtocolType.Unspecified);
            await socket.ConnectAsync(server, either.Token);
            if (isTcp)
            {
                await using var stream = new NetworkStream(socket);
                await NameFrames.WriteAsync(stream, message, either.Token);
                return await NameFrames.ReadAsync(stream, either.Token);
            }

            await socket.SendAsync(message, either.Token);
            var answer = new byte[NameQuestion.DatagramSizeMaxBytes];
            return answer[..await socket.ReceiveAsync(answer, either.Token)];
        }
        catch (Exception silence) when (silence is SocketException or IOException or OperationCanceledException)
        {
            return null;
        }
    }
}
