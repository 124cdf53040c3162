using ControlPlane.Harness.Histories;

namespace ControlPlane.Nemesis.Workloads;

/// <summary>
/// One writer or reader. Makes sequential calls, usually to its own member, and to another one after a failure.
/// </summary>
internal sealed class Caller(int number,
    bool isWriter, Func<IReadOnlyList<MemberClient>> members, Journal journal, WorkloadOptions options, Random random)
{
    public const string Prefix = "n/";
    public const string ListPrefix = Prefix + "l/";

    private readonly List<Call> _calls = journal.NewClient();
    private int _valueCount;
    private bool _isDiverted;

    public async Task RunAsync(CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            var reachable = members();
            var member = reachable[_isDiverted ? random.Next(reachable.Count) : number % reachable.Count];
            _isDiverted = !await CallAsync(member);
            await PauseAsync(options.Pause * 2 * random.NextDouble(), stop);
        }
    }

    private async Task<bool> CallAsync(MemberClient member)
    {
        var generation = journal.Now / (long)options.KeyLife.TotalMicroseconds;
        var isList = random.Next(3) == 0;
        var key = isList ? $"{ListPrefix}{generation}/{random.Next(options.ListCount)}/"
            : $"{Prefix}r/{generation}/{random.Next(options.RegisterCount)}";
        Request request = (isWriter, isList, random.Next(10)) switch
        {
            (false, _, _) => new Request.Read(),
            (true, true, _) => new Request.Append(FreshValue()),
            (true, false, 0) => new Request.Write(null),
            (true, false, < 5) => new Request.Write(FreshValue()),
            _ => new Request.CompareAndSet(journal.LastSeen(key), FreshValue()),
        };
        var invoked = journal.Now;
        var response = await InvokeAsync(member, key, request, isList);
        var returned = journal.Now;
        if (response.Outcome is Outcome.Unknown) _calls.Add(Call.Unanswered(number, key, request, invoked));
        else _calls.Add(new(number, key, request, invoked, returned, response.Outcome));
        RecordResult(key, request, response, returned);
        return response.Outcome is not (Outcome.Unknown or Outcome.Rejected);
    }

    private Task<CallResult> InvokeAsync(MemberClient member, string key, Request request, bool isList) =>
        request switch
        {
            Request.Read => isList ? member.ListAsync(key, options.CallTimeout)
                : member.ReadAsync(key, options.CallTimeout),
            Request.Append append => member.WriteAsync(key + append.Element, append.Element, options.CallTimeout),
            Request.Write write => member.WriteAsync(key, write.Value, options.CallTimeout),
            Request.CompareAndSet set => member.CompareAndSetAsync(key, set.Expected, set.Value!, options.CallTimeout),
            _ => throw new InvalidOperationException($"{request}"),
        };

    private void RecordResult(string key, Request request, CallResult response, long returned)
    {
        if (response.Outcome is Outcome.Found found) journal.RecordValue(key, found.Value);
        if (response.Outcome is not Outcome.Done) return;
        var (changedKey, value) = request switch
        {
            Request.Append append => (key + append.Element, append.Element),
            Request.Write write => (key, write.Value),
            Request.CompareAndSet set => (key, set.Value),
            _ => throw new InvalidOperationException($"{request}"),
        };
        journal.RecordValue(key, value);
        if (response.Revision is { } revision)
        {
            journal.Acknowledged.Enqueue((new(revision, changedKey, value), returned));
        }
    }

    private string FreshValue() => $"{number}.{_valueCount++}";

    private static async Task PauseAsync(TimeSpan span, CancellationToken stop)
    {
        try
        {
            await Task.Delay(span, stop);
        }
        catch (OperationCanceledException)
        {
            return;
        }
    }
}
