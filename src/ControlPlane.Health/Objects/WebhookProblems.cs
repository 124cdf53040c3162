using System.Collections.Immutable;
using System.Globalization;
using System.Text.Json;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Views;
using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Objects;

/// <summary>An admission webhook whose last call failed.</summary>
/// <param name="Revision">The resourceVersion that the configuration had at that call.</param>
/// <param name="Since">The time of the first failure in the series.</param>
public sealed record FailingWebhook(
    ResourceKey Configuration, string Revision, string Name, string Cause, DateTimeOffset Since);

/// <summary>A mutating or validating webhook configuration.</summary>
/// <param name="Webhooks">Each webhook, with its Service unless it has a URL.</param>
internal sealed record WebhookView(
    ResourceObject Item, ObjectMeta Metadata,
    ImmutableArray<(string Name, bool IgnoresFailure, ResourceKey? Service)> Webhooks) : IResource
{
    public static IEnumerable<ResourceDescriptor> Resources =>
        from kind in (string[])["MutatingWebhookConfiguration", "ValidatingWebhookConfiguration"]
        select KindTable.Served.Get(new("admissionregistration.k8s.io", "v1", kind));

    public static WebhookView Of(ResourceObject item)
    {
        var document = item.ToDocument();
        return new(item, document.Metadata().Deserialize(KindJson.Metadata)!,
        [
            .. from webhook in document.Items("webhooks")
               let service = webhook.Object("clientConfig", "service")
               select (webhook.Text("name"), webhook.Text("failurePolicy") == "Ignore", service is null
                   ? (ResourceKey?)null : new(Service.Resource, service.Text("namespace"), service.Text("name"))),
        ]);
    }

    public Manifest ToManifest() => new(Item.Resource, Item.ToDocument());
}

/// <summary>Finds the webhook configurations with a webhook that failed its last call or has no endpoints.</summary>
internal static class WebhookProblems
{
    public static IEnumerable<ClusterProblem> Of(ClusterSnapshot cluster, ServiceProblems services) =>
        cluster.Supporting.Select(item => item.View).OfType<WebhookView>()
            .Select(view => Of(cluster, services, view).MinBy(problem => problem.Rank)).OfType<ClusterProblem>();

    private static IEnumerable<ClusterProblem> Of(ClusterSnapshot cluster, ServiceProblems services, WebhookView view)
    {
        var key = view.Item.Key;
        var revision = view.Item.ResourceVersion.ToString(CultureInfo.InvariantCulture);
        var plugin = view.Metadata.Labels?.GetValueOrDefault(PluginView.Label);
        foreach (var (name, ignoresFailure, service) in view.Webhooks)
        {
            var call = cluster.FailingWebhooks.FirstOrDefault(
                one => one.Configuration == key && one.Revision == revision && one.Name == name);
            if (service is { } target && OfService(cluster, services, target, view) is var (cause, since))
            {
                yield return New(cause, since, $"kubectl -n {target.Namespace} get services,pods");
            }
            else if (call is not null)
            {
                yield return New($"failed its last call: {call.Cause.TrimEnd('.')}", call.Since, plugin is null
                    ? NextSteps.Describe(key) : $"controlplane plugin logs {plugin}");
            }

            ClusterProblem New(string symptom, DateTimeOffset began, string command) => ignoresFailure
                ? new(key, ProblemRank.Waiting, "is being skipped",
                    $"Webhook {name} {symptom}. Matching writes are admitted without it.", null, command, began)
                {
                    Tier = ProblemTier.Standard,
                }
                : new(key, ProblemRank.WritesRejected, "is failing",
                    $"Webhook {name} {symptom}. Matching writes are rejected.", null, command, began);
        }
    }

    // Every server can see this, whereas only the one that made a call knows that it failed.
    private static (string Cause, DateTimeOffset Since)? OfService(
        ClusterSnapshot cluster, ServiceProblems services, ResourceKey key, WebhookView view)
    {
        if (!cluster.May(new("list", Service.Resource, key.Namespace))) return null;
        var subject = $"calls the Service {key.Namespace}/{key.Name}";
        var created = view.Metadata.CreationTimestamp;
        if (cluster.Find(key) is not { } service) return ($"{subject}, which does not exist", created);

        return services.EmptySince((Service)service.View) is { } since
            ? ($"{subject}, which has no endpoints", since > created ? since : created) : null;
    }
}
