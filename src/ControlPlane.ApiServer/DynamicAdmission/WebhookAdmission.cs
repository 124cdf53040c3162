using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Api.Patches;
using ControlPlane.ApiServer.Admission;
using ControlPlane.ApiServer.Admission.Tenancy;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.ApiServer.Backends;
using ControlPlane.ApiServer.Context;
using ControlPlane.Store.States;
using Microsoft.Extensions.Logging;

namespace ControlPlane.ApiServer.DynamicAdmission;

/// <summary>Calls mutating webhooks one after another, and validating webhooks in parallel.</summary>
/// <param name="mutateBuiltIn">Repeats the synchronous mutating stage of all plug-ins.</param>
internal sealed class WebhookAdmission(
    PipelineContext context, IAuthorizer authorizer, Action<AdmissionRequest> mutateBuiltIn, ILogger logger)
    : AdmissionPlugin
{
    private readonly StoreCache<ImmutableArray<Webhook>> _webhooks = new(
        context, [Registrations.Mutating, Registrations.Validating], view =>
        [
            .. from resource in (ResourceDescriptor[])[Registrations.Mutating, Registrations.Validating]
               from configuration in context.Documents(view, resource)
               from webhook in configuration.Items("webhooks")
               select new Webhook(resource, configuration.Text("metadata", "name"), webhook)
               {
                   Revision = configuration.Text("metadata", "resourceVersion"),
               },
        ]);

    // A broken webhook must never prevent its own repair or removal.
    public override bool Handles(in AdmissionTarget target) => target.Resource.Group != Registrations.Group;

    public override bool BlocksFastPath(StoreView view, in AdmissionTarget target)
    {
        foreach (var webhook in _webhooks.At(view))
        {
            if (webhook.Matcher.MayMatch(target)) return true;
        }

        return false;
    }

    public override bool NeedsAsync(AdmissionRequest request)
    {
        var webhooks = WebhooksFor(request);
        if (webhooks.IsEmpty) return false;
        var reviewed = new ReviewedRequest(request, context, authorizer);
        foreach (var webhook in webhooks)
        {
            if (webhook.Matcher.Match(reviewed) is not null) return true;
        }

        return false;
    }

    public override async ValueTask MutateAsync(AdmissionRequest request, CancellationToken cancellationToken)
    {
        // The right to configure webhooks must not include changing reserved records, such as the code of plug-ins.
        if (WebhooksFor(request) is not [_, ..] all || ReservedNames.RecordOf(request) is not null) return;
        var reviewed = new ReviewedRequest(request, context, authorizer);
        // Reinvocable webhooks that have been called, and those among them that have not seen the latest change.
        var called = new HashSet<Webhook>();
        var outdated = new HashSet<Webhook>();
        var hasChanged = false;
        var isHeld = HoldAdmission.IsHeld(request.View);
        foreach (var webhook in all.Where(one => one.IsMutating)) await RunAsync(webhook);
        if (!hasChanged || called.Count == 0) return;
        var before = request.Object!.DeepClone();
        mutateBuiltIn(request);
        if (!JsonNode.DeepEquals(before, request.Object)) outdated.UnionWith(called);
        foreach (var webhook in all)
        {
            if (outdated.Contains(webhook)) await RunAsync(webhook);
        }

        async Task RunAsync(Webhook webhook)
        {
            if (await MatchAsync(webhook, reviewed, cancellationToken) is not { } version) return;
            var response = isHeld ? Unreachable(webhook, ClusterHold.Message)
                : await CallAsync(webhook, reviewed, version, cancellationToken);
            request.Warnings.AddRange(response.Warnings);
            if (response.Denial is { } denial) throw new ApiException(denial);
            if (response.Patch is { } patch
                && await reviewed.ConvertingAsync(() => Apply(webhook, patch, reviewed, version), cancellationToken))
            {
                hasChanged = true;
                outdated.UnionWith(called);
            }

            if (ReservedNames.RecordOf(request) is not null)
            {
                throw webhook.Failure($"admission webhook \"{webhook.Name}\" turned the object into a reserved record");
            }

            if (webhook.IsReinvoked) called.Add(webhook);
        }
    }

    public override async ValueTask ValidateAsync(AdmissionRequest request, CancellationToken cancellationToken)
    {
        if (WebhooksFor(request) is not [_, ..] all) return;
        var reviewed = new ReviewedRequest(request, context, authorizer);
        // Match all of them first, so that an error in a condition leaves no call running.
        var matched = new List<(Webhook Webhook, ResourceDescriptor Version)>();
        foreach (var webhook in all.Where(one => !one.IsMutating))
        {
            if (await MatchAsync(webhook, reviewed, cancellationToken) is { } version) matched.Add((webhook, version));
        }

        var responses = HoldAdmission.IsHeld(request.View)
            ? [.. matched.Select(one => Unreachable(one.Webhook, ClusterHold.Message))]
            : await Task.WhenAll(
                matched.ConvertAll(one => CallAsync(one.Webhook, reviewed, one.Version, cancellationToken)));
        request.Warnings.AddRange(responses.SelectMany(response => response.Warnings));
        if (Array.Find(responses, response => response.Denial is not null) is { Denial: { } denial })
        {
            throw new ApiException(denial);
        }
    }

    // Also converts the objects to the matching version, so that the call can encode them synchronously.
    private ValueTask<ResourceDescriptor?> MatchAsync(
        Webhook webhook, ReviewedRequest request, CancellationToken cancellationToken) => request.ConvertingAsync(() =>
    {
        var version = Match(webhook, request);
        if (version is not null && version != request.Target.Resource)
        {
            _ = (request.ObjectAs(version), request.OldObjectAs(version));
        }

        return version;
    }, cancellationToken);

    private ResourceDescriptor? Match(Webhook webhook, ReviewedRequest request)
    {
        if (webhook.Matcher.Match(request) is not { } version) return null;
        if (webhook.Conditions.Matches(request.InputsAs(version), request.Authorize, out var error)) return version;
        if (error is not null && webhook.IgnoresFailure) RecordFailure(webhook, $"matchConditions: {error}");
        return error is null || webhook.IgnoresFailure ? null : throw ApiErrors.Forbidden(
            request.Target.Resource, request.Name,
            $"{error}; correct the matchConditions of webhook \"{webhook.Name}\" in {webhook.Owner}");
    }

    /// <returns>Whether the patch changed the object.</returns>
    private static bool Apply(Webhook webhook, JsonArray patch, ReviewedRequest request, ResourceDescriptor version)
    {
        var subject = $"admission webhook \"{webhook.Name}\"";
        if (request.Target.Operation is AdmissionOperation.Delete or AdmissionOperation.Connect)
        {
            throw webhook.Failure(
                $"{subject} attempted to modify the object, which is not supported for this operation");
        }

        try
        {
            var before = request.ObjectAs(version)!;
            var after = Patch.Apply(PatchKind.Json, before, patch, version);
            if (JsonNode.DeepEquals(before, after)) return false;
            request.Replace(after, version);
            return true;
        }
        catch (ApiException exception)
        {
            throw webhook.Failure($"{subject} returned a patch that cannot be applied: {exception.Message}");
        }
    }

    private ImmutableArray<Webhook> WebhooksFor(AdmissionRequest request)
    {
        var all = _webhooks.At(request.View);
        return all.IsEmpty || AdmissionExemptions.Cover(request) || HeldWebhooks.AreSkippedBy(request) ? [] : all;
    }

    // Reads the request only before its first await, so calls can overlap.
    private async Task<WebhookResponse> CallAsync(
        Webhook webhook, ReviewedRequest request, ResourceDescriptor version, CancellationToken cancellationToken)
    {
        var review = new AdmissionReview(webhook, context.Ids.NewUid());
        var stage = "failed to call webhook: ";
        try
        {
            var body = await context.Backends.PostAsync(
                webhook.Backend, review.Encode(request, version), webhook.Timeout, cancellationToken);
            stage = "";
            var response = review.Decode(body);
            context.Backends.WebhookFailures.Clear(webhook.Id);
            return response;
        }
        catch (BackendException exception)
        {
            RecordFailure(webhook, exception.Message);
            return Unreachable(webhook, stage + exception.Message);
        }
    }

    // A rejection tells the client, but an ignored failure would go unnoticed. One line per series prevents a flood.
    private void RecordFailure(Webhook webhook, string cause)
    {
        var isFirst = context.Backends.WebhookFailures.Record(webhook.Id, cause);
        if (!isFirst || !webhook.IgnoresFailure) return;
        logger.LogWarning(
            "admitting writes without webhook {Webhook} of {Owner}, which has failurePolicy Ignore: {Cause}",
            webhook.Name, webhook.Owner, cause);
    }

    private static WebhookResponse Unreachable(Webhook webhook, string reason)
    {
        var cause = $"failed calling webhook \"{webhook.Name}\": {reason}";
        return new(webhook.IgnoresFailure ? null : webhook.Failure(cause).Status, null, []);
    }
}
