using System.Net;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;
using ControlPlane.Harness;
using Microsoft.AspNetCore.Http.Connections;
using Microsoft.AspNetCore.SignalR.Client;

namespace ControlPlane.Conformance.Monitoring;

/// <summary>What the outlets for a whole cluster have responded, each to one request.</summary>
internal sealed record OutletViews(Finished Status, Finished Doctor, List<JsonObject> Hub, string Overview);

/// <summary>The ways in which one user asks a cluster whether it works.</summary>
internal sealed class Outlets(string directory, string kubeconfig) : IDisposable
{
    private readonly HttpClient _browser = new();

    /// <summary>The port of a relay to the dashboard. Null for the one in the server's link.</summary>
    public int? DashboardPort { get; init; }

    public async Task<OutletViews> AskAllAsync()
    {
        var status = await RunAsync(null, null, "status", "--check");
        var doctor = await RunAsync(null, null, "doctor");
        return new(status, doctor, await ReadHubAsync(), await ReadOverviewAsync());
    }

    /// <param name="exitCode">The expected one, or null for any.</param>
    public async Task<Finished> RunAsync(int? exitCode, string? input, params string[] arguments)
    {
        var result = await BinaryProcess.RunAsync(
            BinaryProcess.BinaryPath, directory, null, [.. arguments, "--kubeconfig", kubeconfig], input);
        Assert.True(exitCode is null || result.ExitCode == exitCode, $"{string.Join(' ', arguments)}: {result}");
        return result;
    }

    public void Dispose() => _browser.Dispose();

    /// <summary>Reads the first item of the hub's stream of problems, and disconnects.</summary>
    public async Task<List<JsonObject>> ReadHubAsync()
    {
        var config = KubeConfig.Load(Path.Combine(directory, kubeconfig)).Resolve(null);
        var url = new Uri(config.Servers[0], "/hubs/watch");
        await using var hub = new HubConnectionBuilder().WithUrl(url, options =>
        {
            options.Transports = HttpTransportType.ServerSentEvents;
            options.HttpMessageHandlerFactory = _ => new SocketsHttpHandler { SslOptions = ClientTls.Of(config) };
        }).Build();
        await hub.StartAsync();
        return [.. (await hub.StreamAsync<JsonNode>("Problems", new JsonObject()).FirstAsync()).Items("items")];
    }

    private async Task<string> ReadOverviewAsync()
    {
        if (_browser.BaseAddress is null) await LogInAsync();
        using var page = new StreamReader(await _browser.GetStreamAsync("/live?at=/"));

        // An empty line ends the first rendering.
        var sections = new List<string>();
        while (await page.ReadLineAsync() is { Length: > 0 } line) sections.Add(Regex.Unescape(line));
        return WebUtility.HtmlDecode(string.Concat(sections));
    }

    private async Task LogInAsync()
    {
        var output = (await RunAsync(0, null, "dashboard")).Output;
        var link = new Uri(Regex.Match(output, @"http\S+").Value);
        _browser.BaseAddress = new UriBuilder(link) { Port = DashboardPort ?? link.Port }.Uri;
        using var login = await _browser.PostAsync("/login", new StringContent(link.Fragment[1..]));
        _browser.DefaultRequestHeaders.Authorization = new("Bearer", await login.Content.ReadAsStringAsync());
    }
}
