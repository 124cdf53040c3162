namespace ControlPlane.Nemesis.Workloads;

/// <summary>
/// Repeatedly changes many keys in one revision: puts all keys under a prefix in a transaction, and occasionally
/// deletes the prefix.
/// </summary>
internal sealed class BatchWriter(
    Func<IReadOnlyList<MemberClient>> members, Journal journal, WorkloadOptions options, Random random)
{
    public const string Prefix = "m/";
    private const string KeyPrefix = Prefix + "k/";

    // etcd allows 128 operations per transaction.
    private const int KeyCount = 100;

    // Write in bursts, so that a revision arrives while watches are still sending earlier ones.
    private const int BurstCount = 10;

    // Each burst is a thousand events per watch. A higher rate would only measure the clients.
    private static readonly TimeSpan Pause = TimeSpan.FromSeconds(1.5);

    private static readonly string[] Keys =
        [.. Enumerable.Range(0, KeyCount).Select(number => $"{KeyPrefix}{number:00}")];

    public async Task RunAsync(CancellationToken stop)
    {
        for (var turn = 0; !stop.IsCancellationRequested; turn += BurstCount)
        {
            var reachable = members();
            var member = reachable[random.Next(reachable.Count)];
            var deleted = random.Next(2 * BurstCount);
            await Task.WhenAll(Enumerable.Range(0, BurstCount)
                .Select(number => ChangeAsync(member, number == deleted ? null : $"{turn + number}")));
            await Task.WhenAny(Task.Delay(Pause * 2 * random.NextDouble(), stop));
        }
    }

    private async Task ChangeAsync(MemberClient member, string? value)
    {
        var changes = value is null ? await member.DeleteAllAsync(KeyPrefix, options.CallTimeout)
            : await member.PutAllAsync(Keys, value, options.CallTimeout);
        foreach (var change in changes) journal.Acknowledged.Enqueue((change, journal.Now));
    }
}
