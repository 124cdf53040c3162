using System.Runtime.ExceptionServices;

namespace ControlPlane.Agent.Networking.Links;

/// <summary>Runs code that changes the network namespace on a dedicated thread, which then exits.</summary>
internal static class NetworkThread
{
    private const int StackBytes = 1 << 18;

    public static T Run<T>(Func<T> work)
    {
        var result = default(T);
        ExceptionDispatchInfo? failure = null;
        var thread = new Thread(() =>
        {
            try
            {
                result = work();
            }
            catch (Exception exception)
            {
                failure = ExceptionDispatchInfo.Capture(exception);
            }
        }, StackBytes);
        thread.Start();
        thread.Join();
        failure?.Throw();
        return result!;
    }
}
