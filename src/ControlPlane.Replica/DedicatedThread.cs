namespace ControlPlane.Replica;

/// <summary>Runs blocking work outside the thread pool, whose queue clients can fill (ADR 149).</summary>
internal static class DedicatedThread
{
    /// <param name="name">At most 15 characters, which is what <c>top -H</c> shows.</param>
    public static Task RunAsync(string name, Action work) => Task.Factory.StartNew(
        () =>
        {
            Thread.CurrentThread.Name = name;
            work();
        },
        CancellationToken.None, TaskCreationOptions.LongRunning | TaskCreationOptions.RunContinuationsAsynchronously,
        TaskScheduler.Default);
}
