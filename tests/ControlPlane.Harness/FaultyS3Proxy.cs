using System.Collections.Concurrent;
using System.Net;
using System.Text;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Harness;

internal enum S3Fault
{
    None,

    /// <summary>Responds with 503 SlowDown, and forwards nothing.</summary>
    Throttle,

    /// <summary>Forwards the request, and closes the connection after half of the response's body.</summary>
    Cut,

    /// <summary>Like <see cref="Cut"/>, but leaves the connection open.</summary>
    Stall,
}

/// <summary>Injects faults between an S3 client and a service. Like Object Lock, it requires Content-MD5.</summary>
internal sealed class FaultyS3Proxy : IAsyncDisposable
{
    private readonly Func<HttpRequestMessage, Task<HttpResponseMessage>> _send;
    private readonly WebApplication _app;

    private FaultyS3Proxy(Func<HttpRequestMessage, Task<HttpResponseMessage>> send)
    {
        _send = send;
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, 0));
        _app = builder.Build();
        _app.Run(ServeAsync);
    }

    public Uri Url => new(_app.Urls.First());

    /// <summary>Gets the operation: <c>start</c>, <c>part</c>, <c>complete</c>, <c>read</c> or another.</summary>
    public Func<string, S3Fault> FaultOf { get; set; } = _ => S3Fault.None;

    public ConcurrentQueue<(string Operation, S3Fault Fault)> Requests { get; } = [];

    /// <param name="send">Gets a request with a relative URI and the client's <c>Host</c>, which is signed.</param>
    public static async Task<FaultyS3Proxy> StartAsync(Func<HttpRequestMessage, Task<HttpResponseMessage>> send)
    {
        var proxy = new FaultyS3Proxy(send);
        await proxy._app.StartAsync();
        return proxy;
    }

    public ValueTask DisposeAsync() => _app.DisposeAsync();

    public static HttpResponseMessage Error(HttpStatusCode status, string code) => new(status)
    {
        Content = new StringContent(
            $"<Error><Code>{code}</Code><Message>{code}</Message></Error>", Encoding.UTF8, "application/xml"),
    };

    private static string OperationOf(HttpRequest request) => request.Method switch
    {
        "POST" => request.Query.ContainsKey("uploads") ? "start" : "complete",
        "PUT" => "part",
        "GET" => request.Query.ContainsKey("delimiter") ? "list" : "read",
        _ => request.Method.ToLowerInvariant(),
    };

    private async Task ServeAsync(HttpContext context)
    {
        var operation = OperationOf(context.Request);
        using var request = await CopyAsync(context);
        var fault = FaultOf(operation);
        Requests.Enqueue((operation, fault));
        using var response = (fault, operation, request.Content?.Headers.ContentMD5) switch
        {
            (S3Fault.Throttle, _, _) => Error(HttpStatusCode.ServiceUnavailable, "SlowDown"),
            (_, "part", null) => Error(HttpStatusCode.BadRequest, "InvalidRequest"),
            _ => await _send(request),
        };
        var body = await response.Content.ReadAsByteArrayAsync();
        context.Response.StatusCode = (int)response.StatusCode;
        foreach (var (name, values) in response.Headers.NonValidated.Concat(response.Content.Headers.NonValidated))
        {
            if (name != "Transfer-Encoding") context.Response.Headers[name] = values.ToArray();
        }

        if (body.Length > 0)
        {
            context.Response.ContentLength = body.Length;
            var count = fault is S3Fault.Cut or S3Fault.Stall ? body.Length / 2 : body.Length;
            await context.Response.Body.WriteAsync(body.AsMemory(0, count));
        }

        // Kestrel itself closes the connection of a body that is too short, and after the bytes that it has.
        if (fault == S3Fault.Stall) await new TaskCompletionSource().Task.WaitAsync(context.RequestAborted);
        if (fault == S3Fault.Cut && body.Length == 0) context.Abort();
    }

    private static async Task<HttpRequestMessage> CopyAsync(HttpContext context)
    {
        using var body = new MemoryStream();
        await context.Request.Body.CopyToAsync(body);
        var target = context.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget;
        var request = new HttpRequestMessage(new HttpMethod(context.Request.Method), new Uri(target, UriKind.Relative))
        {
            Content = new ByteArrayContent(body.ToArray()),
        };
        foreach (var (name, value) in context.Request.Headers.Where(header => header.Key != "Expect"))
        {
            if (request.Headers.TryAddWithoutValidation(name, value.ToString())) continue;
            request.Content.Headers.TryAddWithoutValidation(name, value.ToString());
        }

        return request;
    }
}
