using System.Collections.Concurrent;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Harness;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Conformance.Extending;

/// <summary>What <c>samples/database.cs</c> must do on any cluster, and the mock service that it calls.</summary>
internal sealed class DatabaseScenario : IAsyncDisposable
{
    public const string Databases = "/apis/db.example.org/v1/namespaces/default/databases";
    public const string Definitions = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";

    private const string Secrets = "/api/v1/namespaces/default/secrets";

    private readonly WebApplication _service;
    private readonly ConcurrentQueue<(string Method, string Uid, string Key)> _requests = [];
    private readonly TaskCompletionSource _held = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _holdsNext;

    public DatabaseScenario()
    {
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        _service = builder.Build();
        _service.Map("/databases/{uid}", RespondAsync);
    }

    public static string Source => Path.Combine(AppContext.BaseDirectory, "database.cs");

    /// <summary>Starts the mock service and returns its URL.</summary>
    public async Task<string> StartServiceAsync()
    {
        await _service.StartAsync();
        return _service.Urls.Single();
    }

    /// <summary>Runs against a plug-in that is waiting for its CRD, and leaves the database "first".</summary>
    /// <param name="kill">Kills the plug-in or its server, and returns when the cluster responds again.</param>
    public async Task RunAsync(JsonCluster cluster, Func<Task> kill)
    {
        var definition = await cluster.CreateAsync(Definitions, Repository.Read("samples/database-crd.yaml"));
        // Wait until the kind is served and the plug-in's validator has connected.
        await Eventually.BecomesAsync(
            () => JsonCluster.RejectionOfAsync(CreateAsync(cluster, "probe", "?dryRun=All")),
            rejection => rejection is null);
        var first = await CreateAsync(cluster, "first");
        await cluster.UntilAsync($"{Databases}/first", IsReady);
        var uri = await UriAsync(cluster, "first");

        Volatile.Write(ref _holdsNext, 1);
        var second = await CreateAsync(cluster, "second");
        await _held.Task.OrTimeoutAsync();
        // Another controller writes fields that the plug-in's records do not declare.
        await cluster.PatchAsync($"{Databases}/second/status", """
            status:
              lastBackup: today
              conditions:
              - {type: Ready, status: "False", message: kept}
              - {type: BackedUp, status: "True", message: too}
            """);
        await kill();

        var repeated = await cluster.UntilAsync($"{Databases}/second", IsReady);
        Assert.Equal(2, KeysOf("PUT", second).Count);
        Assert.Single(KeysOf("PUT", second).Distinct());
        Assert.Equal(["kept", "too"], repeated.Items("status", "conditions").Select(one => one.Text("message")));
        Assert.Equal("today", repeated.Text("status", "lastBackup"));
        Assert.Equal("daily", repeated.Text("spec", "backupSchedule"));

        // The new process restores the Secret from the stored result.
        await cluster.DeleteAsync($"{Secrets}/first");
        Assert.Equal(uri, await UriAsync(cluster, "first"));
        Assert.NotEqual(KeysOf("PUT", second)[0], Assert.Single(KeysOf("PUT", first)));
        Assert.DoesNotContain(uri, (await cluster.FindAsync($"{Databases}/first"))!.ToJsonString());

        await cluster.DeleteAsync($"{Databases}/second");
        await cluster.UntilAsync($"{Databases}/second", found => found is null);
        Assert.Single(KeysOf("DELETE", second));
        var after = await cluster.FindAsync($"{Definitions}/databases.db.example.org");
        Assert.True(JsonNode.DeepEquals(definition["spec"], after!["spec"]), $"{after}");
        Assert.Null(after.At("metadata", "annotations"));
    }

    public ValueTask DisposeAsync() => _service.DisposeAsync();

    private static bool IsReady(JsonObject? database) =>
        database.Items("status", "conditions").Any(one => one.Text("type") == "Ready" && one.Text("status") == "True");

    private static async Task<string> CreateAsync(JsonCluster cluster, string name, string query = "") =>
        (await cluster.CreateAsync(Databases + query, $$"""
            apiVersion: db.example.org/v1
            kind: Database
            metadata: {name: {{name}} }
            spec: {sizeGb: 10, backupSchedule: daily}
            """)).Text("metadata", "uid");

    private static async Task<string> UriAsync(JsonCluster cluster, string name) => Encoding.UTF8.GetString(
        Convert.FromBase64String(
            (await cluster.UntilAsync($"{Secrets}/{name}", found => found is not null)).Text("data", "uri")));

    private List<string> KeysOf(string method, string uid) =>
        [.. _requests.Where(request => request.Method == method && request.Uid == uid).Select(request => request.Key)];

    // Each response has a new password, so that a repeated call would show.
    private async Task RespondAsync(HttpContext context)
    {
        var uid = (string)context.Request.RouteValues["uid"]!;
        _requests.Enqueue((context.Request.Method, uid, context.Request.Headers["Idempotency-Key"].ToString()));
        if (Interlocked.Exchange(ref _holdsNext, 0) == 1)
        {
            _held.SetResult();
            await new TaskCompletionSource().Task.WaitAsync(context.RequestAborted);
        }

        await context.Response.WriteAsync($"postgres://app:{Guid.NewGuid():N}@db.example.org/{uid}");
    }
}
