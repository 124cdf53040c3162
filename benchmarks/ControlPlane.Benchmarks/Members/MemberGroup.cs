using System.Text.Json;
using ControlPlane.Benchmarks.Loads;
using ControlPlane.Harness;

namespace ControlPlane.Benchmarks.Members;

/// <summary>
/// A cluster whose members are child processes of this executable. The load runs inside the leader's process, like
/// in-process callers.
/// </summary>
internal sealed class MemberGroup : IAsyncDisposable
{
    private readonly List<BinaryProcess> _members = [];
    private int _commandCount;

    private MemberGroup()
    {
    }

    public static async Task<MemberGroup> StartAsync(string kind, int memberCount, Scratch scratch)
    {
        var group = new MemberGroup();
        var ports = string.Join(',', Scratch.FreePorts(memberCount));
        for (var self = 0; self < memberCount; self++)
        {
            group._members.Add(BinaryProcess.Start(Environment.ProcessPath!,
                scratch.DirectoryPath, null, ["member", kind, $"{self}", ports, scratch[$"m{self}"]]));
        }

        foreach (var member in group._members) await member.WaitForLineAsync("ready");
        return group;
    }

    /// <summary>Runs a load on the leader and measures all members.</summary>
    public async Task<Measured> LoadAsync(string work, int clients, double seconds)
    {
        var leader = await LeaderAsync();
        var before = ProcessorTime();
        TestTimeout.RaiseTo(TimeSpan.FromSeconds(2 * seconds));
        var response = await SendCommandAsync(leader, $"load {work} {clients} {seconds}");
        var cpu = ProcessorTime() - before;
        if (!response.StartsWith("load ")) throw new InvalidOperationException(response);
        var result = JsonSerializer.Deserialize<LoadResult>(response["load ".Length..])!;
        return new Measured(
            result, cpu.TotalMicroseconds / result.Count, _members.Max(member => member.ResidentBytes()) / 1048576.0);
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var member in _members) member.WriteLine("stop");
        foreach (var member in _members) await member.DisposeAsync();
    }

    private async Task<BinaryProcess> LeaderAsync()
    {
        for (var attempt = 0; attempt < 300; attempt++)
        {
            foreach (var member in _members)
            {
                if (await SendCommandAsync(member, "leads") == "leads True") return member;
            }

            await Task.Delay(50);
        }

        throw new TimeoutException("no member is the leader");
    }

    // Number each command to match it with its response.
    private async Task<string> SendCommandAsync(BinaryProcess member, string command)
    {
        var number = $"#{++_commandCount} ";
        member.WriteLine(number + command);
        return (await member.WaitForLineAsync(number))[number.Length..];
    }

    private TimeSpan ProcessorTime() =>
        _members.Aggregate(TimeSpan.Zero, (sum, member) => sum + member.ProcessorTime());
}

/// <param name="CpuMicroseconds">The CPU time per operation, summed over all members.</param>
/// <param name="ResidentMebibytes">The resident memory of the largest member after the load.</param>
internal sealed record Measured(LoadResult Load, double CpuMicroseconds, double ResidentMebibytes);
