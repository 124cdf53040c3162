using ControlPlane.Harness;

namespace ControlPlane.Conformance;

/// <summary>Build and runtime pass over a misspelt setting of the garbage collector in silence.</summary>
public sealed class CollectorTests
{
    [Fact]
    public async Task A_server_collects_in_server_mode_with_one_heap()
    {
        Assert.SkipWhen(Environment.ProcessorCount == 1, "with one processor the runtime has no server mode");
        using var scratch = new Scratch();
        await using var group = await ServerGroup.StartAsync(scratch, 1, null);

        // The runtime has one such thread for each heap, and none in workstation mode (ADR 63).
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
            // The thread has ended since it was listed.
            return null;
        }
    }
}
