#:package Microsoft.AspNetCore.SignalR.Client@11.0.1
#:property PublishAot=false

// Prints every change of a cluster's pods. When a server goes down, the watch resumes on the next one where it stopped.
//
//   export CONTROLPLANE_TOKEN=$(controlplane dashboard token)
//   dotnet run watch-pods.cs -- .controlplane/pki/ca.crt https://127.0.0.1:6443 [NAMESPACE]
using System.Net;
using System.Net.Security;
using System.Net.WebSockets;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Http.Connections;
using Microsoft.AspNetCore.SignalR.Client;

var token = Environment.GetEnvironmentVariable("CONTROLPLANE_TOKEN");
if (args.Length is not (2 or 3) || string.IsNullOrEmpty(token))
{
    Console.Error.WriteLine("usage: CONTROLPLANE_TOKEN=… watch-pods CA_FILE URL[,URL…] [NAMESPACE]");
    return 2;
}

// Trust only the cluster's CA.
var trust = new X509ChainPolicy
{
    TrustMode = X509ChainTrustMode.CustomRootTrust,
    RevocationMode = X509RevocationMode.NoCheck,
    DisableCertificateDownloads = true,
};
trust.CustomTrustStore.ImportFromPemFile(args[0]);
var servers = args[1].Split(',', StringSplitOptions.TrimEntries);
var pods = new Dictionary<string, JsonObject>();
string? resourceVersion = null;
for (var attempt = 0; ; attempt++)
{
    var server = servers[attempt % servers.Length].TrimEnd('/');
    try
    {
        await WatchAsync(server);
    }
    catch (Exception error) when (error is HttpRequestException { StatusCode: HttpStatusCode.Unauthorized }
        || error.Message.Contains("Forbidden:"))
    {
        Console.Error.WriteLine($"Access denied: {error.Message}");
        return 1;
    }
    catch (Exception error)
    {
        Console.Error.WriteLine($"Reconnecting: {server}: {error.GetBaseException().Message}");
        if (error.Message.Contains("Expired:"))
        {
            // The servers have compacted that revision, so start again with a snapshot.
            resourceVersion = null;
            pods.Clear();
        }
    }

    await Task.Delay(TimeSpan.FromSeconds(1));
}

// Returns or throws when the stream or the connection ends.
async Task WatchAsync(string server)
{
    using var handler = new SocketsHttpHandler
    {
        SslOptions = new SslClientAuthenticationOptions { CertificateChainPolicy = trust },
    };
    await using var connection = new HubConnectionBuilder()
        .WithUrl($"{server}/hubs/watch", HttpTransportType.WebSockets, options =>
        {
            options.AccessTokenProvider = () => Task.FromResult<string?>(token);
            options.HttpMessageHandlerFactory = _ => handler;
            // The default WebSocket would not use the handler, and so would not trust the CA.
            options.WebSocketFactory = async (context, cancellationToken) =>
            {
                var socket = new ClientWebSocket();
                socket.Options.SetRequestHeader("Authorization", $"Bearer {token}");
                await socket.ConnectAsync(context.Uri, new HttpMessageInvoker(handler), cancellationToken);
                return socket;
            };
        })
        .Build();
    await connection.StartAsync();
    Console.WriteLine(resourceVersion is null ? $"Watching {server}" : $"Resumed on {server}");
    var request = new { kind = "Pod", @namespace = args.ElementAtOrDefault(2), resourceVersion };
    await foreach (var change in connection.StreamAsync<WatchEvent>("Watch", request))
    {
        resourceVersion = change.ResourceVersion;
        if (change.Object is not { } pod) continue; // A BOOKMARK, which ends the snapshot.
        var key = $"{pod["metadata"]!["namespace"]}/{pod["metadata"]!["name"]}";
        if (change.Type == "DELETED") pods.Remove(key);
        else pods[key] = pod;
        Console.WriteLine($"{change.Type} {key} {pod["status"]?["phase"]} (total {pods.Count})");
    }
}

internal sealed record WatchEvent(string Type, string ResourceVersion, JsonObject? Object);
