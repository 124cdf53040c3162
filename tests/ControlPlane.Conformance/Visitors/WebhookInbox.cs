using System.Collections.Concurrent;
using System.Net;
using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;

namespace ControlPlane.Conformance.Visitors;

/// <summary>Accepts messages as a Slack incoming webhook does.</summary>
internal sealed class WebhookInbox : IAsyncDisposable
{
    private readonly ConcurrentQueue<string> _messages = [];
    private readonly WebApplication _server;

    private WebhookInbox(IPAddress address)
    {
        var builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => kestrel.Listen(address, 0));
        _server = builder.Build();
        _server.Run(async context => _messages.Enqueue(context.Request.Method == "GET"
            ? $"GET {context.Request.Path}"
            : (await JsonNode.ParseAsync(context.Request.Body)).Text("text")));
    }

    public string Url => _server.Urls.Single();

    /// <summary>All messages so far, one below the other.</summary>
    public string Text => string.Join('\n', _messages);

    public static async Task<WebhookInbox> StartAsync(IPAddress address)
    {
        var inbox = new WebhookInbox(address);
        await inbox._server.StartAsync();
        return inbox;
    }

    public ValueTask DisposeAsync() => _server.DisposeAsync();
}
