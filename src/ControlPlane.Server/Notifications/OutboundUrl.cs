using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Client.Http;

namespace ControlPlane.Server.Notifications;

/// <summary>A URL whose path is a credential. Errors name only its host.</summary>
internal sealed class OutboundUrl(Uri url, HttpMessageInvoker http, TimeProvider time) : IDisposable
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);

    public static OutboundUrl At(Uri url, TimeProvider time)
    {
        var trust = ClientTls.Of(new() { Servers = [url] });
        return new(url, new HttpMessageInvoker(HttpHandlers.Create(trust, HttpHandlers.ProxyFor(url))), time);
    }

    /// <returns>The error, or null.</returns>
    public Task<string?> PostAsync(JsonObject message, CancellationToken stop) => SendAsync(
        HttpMethod.Post, new StringContent(message.ToJsonString(), Encoding.UTF8, "application/json"), stop);

    /// <returns>The error, or null.</returns>
    public Task<string?> GetAsync(CancellationToken stop) => SendAsync(HttpMethod.Get, null, stop);

    public void Dispose() => http.Dispose();

    private async Task<string?> SendAsync(HttpMethod method, HttpContent? content, CancellationToken stop)
    {
        using var timeout = new CancellationTokenSource(Timeout, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(stop, timeout.Token);
        using var request = new HttpRequestMessage(method, url) { Content = content };
        try
        {
            using var response = await http.SendAsync(request, either.Token);
            return response.IsSuccessStatusCode ? null : $"{url.Authority} responded with {(int)response.StatusCode}";
        }
        catch (HttpRequestException failure)
        {
            return $"cannot reach {url.Authority}: {failure.GetBaseException().Message}";
        }
        catch (OperationCanceledException) when (!stop.IsCancellationRequested)
        {
            return $"{url.Authority} did not respond within {Timeout.TotalSeconds} s";
        }
    }
}
