using ControlPlane.Harness;
using ControlPlane.Harness.Disks;
using ControlPlane.Nemesis.Network;
using ControlPlane.Nemesis.Targets;

namespace ControlPlane.Nemesis;

/// <summary>The server processes under test, with their network and disks.</summary>
internal sealed class Members : IAsyncDisposable
{
    private readonly Layout _layout;
    private readonly string? _faultLibrary;
    private readonly BinaryProcess?[] _processes;
    private readonly IReadOnlyList<int>?[] _joins;
    private readonly FaultPage[] _pages;
    private readonly bool[] _isPaused;

    private Members(ITarget target, Layout layout, string? faultLibrary)
    {
        Target = target;
        _layout = layout;
        _faultLibrary = faultLibrary;
        _processes = new BinaryProcess?[layout.Count];
        _joins = new IReadOnlyList<int>?[layout.Count];
        _isPaused = new bool[layout.Count];
        _pages =
            [.. Enumerable.Range(0, layout.Count).Select(member => new FaultPage(layout.Scratch[$"faults-{member}"]))];
        // An interrupted run must not leave members behind, some of which may be paused.
        AppDomain.CurrentDomain.ProcessExit += KillAll;
        Network = new([.. layout.ProxyPorts.Zip(layout.PeerPorts)], Running);
    }

    public ITarget Target { get; }

    public MemberNetwork Network { get; }

    /// <summary>The number of members, including spares.</summary>
    public int Count => _layout.Count;

    public int FirstCount => _layout.FirstCount;

    public Layout Layout => _layout;

    public bool HasFaultLibrary => _faultLibrary is not null;

    public static async Task<Members> StartAsync(ITarget target, Layout layout)
    {
        await target.PrepareAsync(layout);
        var members = new Members(
            target, layout, target.SupportsFaultLibrary
                ? await FaultLibrary.CompileAsync(layout.Scratch.DirectoryPath) : null);
        for (var member = 0; member < layout.FirstCount; member++) members.Start(member);
        return members;
    }

    public string ClientUrl(int member) => _layout.ClientUrl(member);

    public FaultPage Disk(int member) => _pages[member];

    public bool IsRunning(int member) => _processes[member] is { HasExited: false };

    public IReadOnlyList<(int Member, int Process)> Running() => [.. _processes.Index()
        .Where(one => one.Item is { HasExited: false }).Select(one => (one.Index, one.Item!.Id))];

    public bool IsPaused(int member) => _isPaused[member];

    /// <summary>
    /// Describes the exit of a member that stopped on its own. Returns null if it is running or the run killed it.
    /// </summary>
    public string? ExitOf(int member) =>
        _processes[member] is { HasExited: true } ended ? $"exit code {ended.ExitCode}: {Reason(ended.Output)}" : null;

    /// <summary>Returns what a member has printed since its last start.</summary>
    public string OutputOf(int member) => _processes[member]?.Output ?? "";

    public string LastLines(int member) =>
        _processes[member] is { } process ? LastLines(process.Output) : "never started";

    /// <param name="joins">
    /// On a spare's first start, the members of the cluster that it joins, including itself.
    /// </param>
    public void Start(int member, IReadOnlyList<int>? joins = null)
    {
        _joins[member] = joins ?? _joins[member];
        var (program, arguments) = Target.CommandLineOf(_layout, member, _joins[member]);
        var environment = new Dictionary<string, string> { ["DOTNET_TieredPGO"] = "0" };
        if (_faultLibrary is not null)
        {
            environment["LD_PRELOAD"] = _faultLibrary;
            environment["NEMESIS_PAGE"] = _pages[member].Path;
        }

        _processes[member] = BinaryProcess.Start(program, _layout.Scratch.DirectoryPath, environment, arguments);
    }

    public async Task KillAsync(int member)
    {
        if (_processes[member] is not { } process) return;
        process.KillHard();
        await process.WaitForExitAsync();
        _isPaused[member] = false;
        _processes[member] = null;
    }

    public void Pause(int member)
    {
        if (!IsRunning(member)) return;
        _isPaused[member] = true;
        _processes[member]!.Pause();
    }

    public void Resume(int member)
    {
        _isPaused[member] = false;
        _processes[member]?.Resume();
    }

    /// <summary>Deletes a member's data directory.</summary>
    public void Wipe(int member)
    {
        foreach (var directory in Directory.EnumerateDirectories(_layout.DirectoryOf(member)))
        {
            if (Path.GetFileName(directory) != "pki") Directory.Delete(directory, recursive: true);
        }
    }

    public async ValueTask DisposeAsync()
    {
        AppDomain.CurrentDomain.ProcessExit -= KillAll;
        for (var member = 0; member < Count; member++) await KillAsync(member);
        await Network.DisposeAsync();
        foreach (var page in _pages) page.Dispose();
    }

    private void KillAll(object? sender, EventArgs arguments)
    {
        foreach (var process in _processes) process?.KillHard();
    }

    // The error message is more useful than the stack trace below it.
    private static string Reason(string output) =>
        output.Split('\n').LastOrDefault(line => line.Contains("must stop")
            || line.StartsWith("error:") || line.Contains("Exception:"))?.Trim() is { } found
            ? found[..Math.Min(found.Length, 300)] : LastLines(output);

    private static string LastLines(string output) => string.Join('\n', output.TrimEnd()
        .Split('\n').TakeLast(12).Select(line => "    | " + (line.Length > 240 ? line[..240] : line)));
}
