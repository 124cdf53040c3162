using System.Net;

namespace ControlPlane.Client.Http;

/// <summary>A source of container logs: a server over HTTP, or an in-process or test implementation.</summary>
public interface ILogSource
{
    /// <summary>
    /// Opens a log stream. It ends after the existing output or, with <see cref="LogQuery.Follow"/>, after the
    /// container exits.
    /// </summary>
    /// <exception cref="Api.Errors.ApiException">
    /// The pod or container does not exist, or has not started yet (400).
    /// </exception>
    Task<Stream> OpenAsync(string @namespace, string pod, LogQuery query, CancellationToken cancellationToken);
}

/// <summary>Options for reading a log.</summary>
/// <param name="Container">The container. May be null if the pod has only one.</param>
/// <param name="Follow">Whether to keep streaming new output.</param>
/// <param name="Previous">Whether to read the log of the container's previous run.</param>
/// <param name="TailLines">The number of lines to return from the end, or null for all.</param>
/// <param name="Since">The maximum age of the returned lines, or null for no limit.</param>
public sealed record LogQuery(
    string? Container = null,
    bool Follow = false,
    bool Previous = false,
    bool Timestamps = false,
    long? TailLines = null,
    TimeSpan? Since = null);

/// <summary>Reads logs through the <c>pods/log</c> API.</summary>
public sealed class PodLogs(ApiConnection connection) : ILogSource
{
    public async Task<Stream> OpenAsync(
        string @namespace, string pod, LogQuery query, CancellationToken cancellationToken)
    {
        var path = $"/api/v1/namespaces/{@namespace}/pods/{Uri.EscapeDataString(pod)}/log" + QueryString.Of(
            ("container", query.Container),
            ("follow", query.Follow ? "true" : null),
            ("previous", query.Previous ? "true" : null),
            ("timestamps", query.Timestamps ? "true" : null),
            ("tailLines", query.TailLines?.ToString()),
            ("sinceSeconds", SecondsOf(query.Since)));
        // The response is not disposed here. Disposing the stream ends the request.
        var response = await connection.SendAsync(
            HttpMethod.Get, path, accept: "*/*", cancellationToken: cancellationToken);
        if (response.StatusCode != HttpStatusCode.NoContent)
        {
            return await response.Content.ReadAsStreamAsync(cancellationToken);
        }

        // A caller must not take this for a pod that has printed nothing.
        response.Dispose();
        throw ApiErrors.BadRequest($"pod {pod} does not have a host assigned");
    }

    private static string? SecondsOf(TimeSpan? since) =>
        since is { } time ? Math.Max(1, (long)Math.Ceiling(time.TotalSeconds)).ToString() : null;
}
