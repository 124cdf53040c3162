using ControlPlane.Api.Errors;

namespace ControlPlane.Api.Clients;

/// <summary>Reads container logs from the node agents that store them.</summary>
public interface IPodLogs
{
    /// <summary>
    /// Streams the log's bytes until the end of the log or, when following, until the container exits.
    /// </summary>
    /// <exception cref="ApiException">The pod or its log does not exist, or its agent is not connected.</exception>
    IAsyncEnumerable<ReadOnlyMemory<byte>> ReadAsync(PodLogQuery query, CancellationToken cancellationToken);
}

/// <summary>Selects the log to read.</summary>
/// <param name="Previous">Whether to read the log of the container's previous run.</param>
/// <param name="Follow">Whether to keep streaming new output.</param>
/// <param name="TailLines">The maximum number of existing lines to return, or null for all.</param>
public sealed record PodLogQuery(
    string Namespace, string Pod, string Container, bool Previous = false, bool Follow = false, long? TailLines = null)
{
    /// <summary>Whether each line starts with its RFC 3339 timestamp and a space.</summary>
    public bool Timestamps { get; init; }
}
