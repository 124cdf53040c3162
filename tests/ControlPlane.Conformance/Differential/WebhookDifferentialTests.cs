using System.Collections.Concurrent;
using ControlPlane.Harness;
using ControlPlane.Harness.Backends;

namespace ControlPlane.Conformance.Differential;

/// <summary>Compares the effect of mutating webhooks that rely on kube-apiserver's leniency.</summary>
[Collection(nameof(SharedServers))]
public sealed class WebhookDifferentialTests(SharedServers shared)
{
    // Other tests leave a LimitRange in the shared namespace, which would add resources and annotations.
    private const string Space = "/api/v1/namespaces/lenient";
    private const string Configurations = "/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations";

    private static readonly string[] Patches =
    [
        """{"op": "replace", "path": "/metadata/annotations", "value": {"a": "b"}}""",
        """{"op": "add", "path": "/metadata/annotations/a", "value": "b"}""",
        """{"op": "remove", "path": "/metadata/annotations"}""",
        """{"op": "add", "path": "/spec/containers/0/resources/limits", "value": {"cpu": "1"}}""",
        """{"op": "replace", "path": "/spec/containers/-1/workingDir", "value": "/w"}""",
        """{"op": "add", "path": "/spec/securityContext/runAsUser", "value": 1}""",
        """{"op": "add", "path": "/spec/volumes/-", "value": {"name": "v"}}""",
        """{"op": "test", "path": "/spec/hostname", "value": null}""",
        """{"op": "add", "path": "/status/message", "value": "m"}""",
    ];

    [SlowFact]
    public async Task Patches_and_busy_responses_have_the_same_effect()
    {
        var servers = shared.Pair;
        var both = new Comparison(shared.Pair);
        await servers.StartAsync();
        await servers.CreateAsync(Seeds.Parse("{apiVersion: v1, kind: Namespace, metadata: {name: lenient}}"));
        await servers.SendAsync(
            HttpMethod.Post, $"{Space}/serviceaccounts", Seeds.Parse("{metadata: {name: default}}"));
        await using var backend = await FakeBackend.StartAsync();
        var webhook = backend.Webhook("lenient", request => Task.FromResult(
            int.TryParse(request.Text("object", "metadata", "labels", "patch"), out var index)
                ? FakeBackend.Patched($"[{Patches[index]}]") : new() { ["allowed"] = true }));
        await servers.CreateAsync(Seeds.Parse("{apiVersion: admissionregistration.k8s.io/v1, "
            + $"kind: MutatingWebhookConfiguration, metadata: {{name: lenient}}, webhooks: [{{{webhook}, "
            + "objectSelector: {matchLabels: {test: lenient}}, rules: [{apiGroups: [''], apiVersions: [v1], "
            + "operations: [CREATE], resources: [pods, persistentvolumeclaims]}]}]}"));
        await Eventually.BecomesAsync(() => servers.SendAsync(HttpMethod.Post, $"{Space}/pods?dryRun=All",
            Seeds.Parse(Pod(2))), pair => pair.Real.Code == 500);
        for (var index = 0; index < Patches.Length; index++)
        {
            var (real, ours) =
                await servers.SendAsync(HttpMethod.Post, $"{Space}/pods?dryRun=All", Seeds.Parse(Pod(index)));
            both.Compare(Patches[index], real, ours with { Warnings = real.Warnings });
        }

        backend.Reviews.Clear();
        await servers.SendAsync(HttpMethod.Post, $"{Space}/persistentvolumeclaims?dryRun=All", Seeds.Parse(
            "{metadata: {name: c, labels: {test: lenient}}, "
            + "spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}"));
        Assert.Equal(["Pending kubernetes.io/pvc-protection", "Pending kubernetes.io/pvc-protection"],
            backend.Reviews.Select(review => review.Request["object"]).Select(claim =>
                $"{claim.Text("status", "phase")} {string.Join(',', claim.Texts("metadata", "finalizers"))}"));

        backend.Reviews.Clear();
        await servers.SendAsync(
            HttpMethod.Post, $"{Space}/pods?dryRun=All&fieldValidation=Strict", Seeds.Parse(Pod(0)));
        Assert.Equal(
            ["Strict", "Strict"], backend.Reviews.Select(review => review.Request.Text("options", "fieldValidation")));

        // Each server's first call is rejected.
        var serve = backend.Routes["/lenient"];
        var callers = new ConcurrentDictionary<string, bool>();
        backend.Routes["/lenient"] = http =>
        {
            if (!callers.TryAdd($"{http.Request.Headers.UserAgent}", true)) return serve(http);
            http.Response.StatusCode = 429;
            http.Response.Headers.RetryAfter = "1";
            return Task.CompletedTask;
        };
        Assert.True(await servers.SendAsync(HttpMethod.Post, $"{Space}/pods?dryRun=All", Seeds.Parse(Pod(0)))
            is ({ Code: 201 }, { Code: 201 }));
        Assert.Equal(2, callers.Count);

        await servers.SendAsync(HttpMethod.Delete, $"{Configurations}/lenient", null);
        both.AssertNoDifference();
    }

    private static string Pod(int patch) => $"{{metadata: {{name: p, labels: {{test: lenient, patch: '{patch}'}}}}, "
        + "spec: {automountServiceAccountToken: false, containers: [{name: a, image: a}]}}";
}
