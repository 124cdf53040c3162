using System.Diagnostics;
using ControlPlane.Nemesis.Faults;
using ControlPlane.Nemesis.Network;
using ControlPlane.Nemesis.Targets;

namespace ControlPlane.Nemesis.Cases;

/// <summary>The actions that a case can perform on a run.</summary>
internal sealed class CaseContext(NemesisRun run)
{
    private static readonly TimeSpan LeaderTimeout = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan LongWait = TimeSpan.FromSeconds(8);
    private static readonly TimeSpan FillTimeout = TimeSpan.FromSeconds(10);
    private int _filledCount;

    public NemesisRun Run => run;

    public Members Members => run.Members;

    public MemberPairs Links => new(run.Members.Network, run.Group.Members);

    public void Log(string line) => run.Group.Log(line);

    public Task InjectAsync(Fault fault) => run.InjectAsync(fault);

    /// <summary>Lets the workload run for the given time.</summary>
    public static Task WorkAsync(double seconds) => Task.Delay(TimeSpan.FromSeconds(seconds));

    /// <exception cref="GuaranteeViolationException">No leader was elected within a minute.</exception>
    public async Task<int> LeaderAsync(int? otherThan = null)
    {
        var clock = Stopwatch.StartNew();
        while (clock.Elapsed < LeaderTimeout)
        {
            if (await run.Group.LeaderAsync() is { } leader && leader != otherThan && Members.IsRunning(leader))
            {
                if (clock.Elapsed > LongWait)
                {
                    Log($"no leader for {clock.Elapsed.TotalSeconds:0.0} "
                        + $"s\n{string.Join('\n', run.Group.Members.Select(Members.LastLines))}");
                }

                return leader;
            }

            await Task.Delay(50);
        }

        throw new GuaranteeViolationException($"no leader after {LeaderTimeout.TotalSeconds} "
            + $"s\n{string.Join('\n', run.Group.Members.Select(Members.LastLines))}");
    }

    /// <summary>Returns the other members in ascending order.</summary>
    public IReadOnlyList<int> Followers(int leader) => [.. run.Group.Members.Where(member => member != leader)];

    public static string NameOf(int member) => Layout.NameOf(member);

    /// <summary>
    /// Writes 1 KiB keys to trigger log compaction and make snapshots large. They are not part of the history.
    /// </summary>
    public async Task FillAsync(int keyCount)
    {
        var value = new string('x', 1024);
        var first = _filledCount;
        _filledCount += keyCount;
        var next = first - 1;
        await Task.WhenAll(Enumerable.Range(0, 32).Select(async worker =>
        {
            for (int number; (number = Interlocked.Increment(ref next)) < _filledCount;)
            {
                for (var attempt = 0; attempt < 50; attempt++)
                {
                    var reachable = run.Group.Members.Where(Members.IsRunning).ToList();
                    var response = await run.Group.Clients[reachable[(worker + attempt) % reachable.Count]]
                        .WriteAsync($"f/{number:d6}", value, FillTimeout);
                    if (response.Revision is not null) break;
                    await Task.Delay(20);
                }
            }
        }));
        Log($"filled with {keyCount} keys of 1 KiB");
    }

    /// <summary>Kills members without restarting them.</summary>
    public async Task KillAsync(params int[] victims)
    {
        Log($"kill -9 {string.Join(' ', victims.Select(NameOf))}");
        await Task.WhenAll(victims.Select(Members.KillAsync));
    }

    public void Start(params int[] members)
    {
        Log($"start {string.Join(' ', members.Select(NameOf))}");
        foreach (var member in members) Members.Start(member);
    }
}
