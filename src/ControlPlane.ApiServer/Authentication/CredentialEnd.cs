using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Authentication;

/// <summary>
/// Ends a long-running request whose credential is no longer valid. A protocol that can send the reason gets a moment
/// to do so, and any other request is aborted at once. Thread-safe.
/// </summary>
internal sealed class CredentialEnd : IDisposable
{
    // A client that does not read its close message must not keep the connection.
    private static readonly TimeSpan CloseTimeout = TimeSpan.FromSeconds(2);

    // Held during an abort, because Kestrel reuses a request's objects once it has disposed this.
    private readonly Lock _gate = new();
    private HttpContext? _http;
    private Timer? _timer;

    /// <summary>Sends the reason and closes the connection. Must not block or throw.</summary>
    public Action<string>? Close { get; set; }

    /// <summary>Returns the callback that ends a request for this reason.</summary>
    public static Action For(HttpContext http, string reason)
    {
        if (http.Features.Get<CredentialEnd>() is not { } end)
        {
            http.Features.Set(end = new() { _http = http });
            http.Response.RegisterForDispose(end);
        }

        return () => end.End(reason);
    }

    public void Dispose()
    {
        lock (_gate)
        {
            _http = null;
            _timer?.Dispose();
        }
    }

    private void End(string reason)
    {
        lock (_gate)
        {
            if (_http is null || _timer is not null) return;
            if (Close is not { } close)
            {
                _http.Abort();
                return;
            }

            _timer = new(_ => Abort(), null, CloseTimeout, Timeout.InfiniteTimeSpan);
            close(reason);
        }
    }

    private void Abort()
    {
        lock (_gate) _http?.Abort();
    }
}
