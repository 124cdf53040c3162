using ControlPlane.Agent.Linux;
using Grpc.Core;

namespace ControlPlane.Agent.Volumes.External;

/// <summary>A driver's node service. Each call has its own connection, since drivers restart.</summary>
internal sealed record CsiPlugin(string Name, string Endpoint, TimeProvider Time)
{
    /// <summary>The kubelet's timeout for a call.</summary>
    public static readonly TimeSpan CallTimeout = TimeSpan.FromMinutes(2);

    public CsiNodeInfo Info { get; init; } = new();

    public IReadOnlyList<CsiCapability> Capabilities { get; init; } = [];

    public bool Can(CsiCapability capability) => Capabilities.Contains(capability);

    /// <param name="method">The method's name, for errors.</param>
    /// <exception cref="CsiException">The call failed or timed out. It may have taken effect.</exception>
    public async Task<T> CallAsync<T>(
        string method, Func<Node.NodeClient, CallOptions, AsyncUnaryCall<T>> call, CancellationToken cancellationToken)
    {
        using var channel = UnixGrpc.Open(Endpoint);
        try
        {
            var deadline = Time.GetUtcNow().UtcDateTime + CallTimeout;
            return await call(new(channel), new(deadline: deadline, cancellationToken: cancellationToken));
        }
        catch (RpcException failure)
        {
            cancellationToken.ThrowIfCancellationRequested();
            throw new CsiException(failure.StatusCode, $"{method} of driver {Name} failed with "
                + $"{failure.StatusCode}: {failure.Status.Detail}; see the log of the driver's pod on this node");
        }
    }
}

internal sealed class CsiException(StatusCode code, string message) : IOException(message)
{
    public StatusCode Code => code;
}
