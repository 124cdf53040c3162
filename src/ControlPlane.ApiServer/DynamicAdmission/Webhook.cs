using System.Text.Json.Nodes;
using ControlPlane.Api.Expressions;
using ControlPlane.Api.Quantities;
using ControlPlane.ApiServer.Backends;

namespace ControlPlane.ApiServer.DynamicAdmission;

/// <summary>One webhook of a configuration. Immutable.</summary>
/// <param name="resource">The resource of the configuration.</param>
internal sealed class Webhook(ResourceDescriptor resource, string configuration, JsonObject document)
{
    public string Name { get; } = document.Text("name");

    /// <summary>The resourceVersion of the configuration.</summary>
    public string Revision { get; init; } = "";

    public WebhookId Id => new(new ResourceKey(resource, null, configuration), Revision, Name);

    public bool IsMutating { get; } = resource == Registrations.Mutating;

    public RequestMatcher Matcher { get; } = new(document);

    public AdmissionExpressions Conditions { get; } = AdmissionExpressions.Compile(document);

    public BackendAddress Backend { get; } = BackendAddress.Of(document.Object("clientConfig"));

    public TimeSpan Timeout { get; } = Saturating.Seconds(document.Number("timeoutSeconds") ?? 10);

    public bool IgnoresFailure { get; } = document.Text("failurePolicy") == "Ignore";

    public bool IsReinvoked { get; } = document.Text("reinvocationPolicy") == "IfNeeded";

    /// <summary>The first version of AdmissionReview that both sides support.</summary>
    public string ReviewVersion { get; } =
        document.Texts("admissionReviewVersions").Find(version => version is "v1" or "v1beta1") ?? "v1";

    /// <summary>The configuration as kubectl names it.</summary>
    public string Owner => $"{resource.Singular} {configuration}";

    /// <summary>Returns the error for a failed call, with the remedy for this webhook.</summary>
    public ApiException Failure(string cause)
    {
        var remedy = Backend.Plugin is { } plugin
            ? $"see: controlplane plugin describe {plugin}"
            : $"repair the webhook, or remove it with: kubectl delete {Owner}";
        return ApiErrors.WebhookFailed(cause, remedy);
    }
}
