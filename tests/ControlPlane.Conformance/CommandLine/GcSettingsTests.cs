using ControlPlane.Harness;

namespace ControlPlane.Conformance.CommandLine;

/// <summary>Verifies the GC settings, because the build and the runtime silently ignore a misspelled one.</summary>
public sealed class GcSettingsTests
{
    [SlowFact]
    public async Task A_server_uses_server_GC_with_one_heap()
    {
        Assert.SkipWhen(Environment.ProcessorCount == 1, "with one processor the runtime has no server mode");
        using var scratch = new Scratch();
        await using var group = await ServerGroup.StartAsync(scratch, 1, null);

        // Server GC has one such thread per heap, and workstation GC has none (ADR 58).
        var threads = Directory.GetDirectories($"/proc/{group.Server(0).Id}/task");
        Assert.Single(threads, thread => NameOf(thread) == ".NET Server GC");
    }

    private static string? NameOf(string thread)
    {
        try
        {
            return File.ReadAllText(Path.Combine(thread, "comm")).TrimEnd();
        }
        catch (IOException)
        {
            // The thread exited after it was listed.
            return null;
        }
    }
}
