using System.Diagnostics;
using ControlPlane.Agent.Linux;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Agent.Linux;

public sealed class DirectoryFlockTests : IDisposable
{
    private readonly Scratch _scratch = new();

    public void Dispose() => _scratch.Dispose();

    [Fact]
    public async Task A_disposed_lock_is_free_while_another_thread_starts_processes()
    {
        var starting = Task.Run(StartProcessesAsync, TestContext.Current.CancellationToken);
        var refusals = 0;
        do
        {
            DirectoryFlock.Use(_scratch.DirectoryPath).Dispose();
            using var held = DirectoryFlock.TryAcquireUnused(_scratch.DirectoryPath);
            if (held is null) refusals++;
        }
        while (!starting.IsCompleted);

        await starting;
        Assert.Equal(0, refusals);
    }

    private static async Task StartProcessesAsync()
    {
        for (var count = 0; count < 50; count++)
        {
            using var process = Process.Start("true");
            await process.WaitForExitAsync(TestContext.Current.CancellationToken);
        }
    }
}
