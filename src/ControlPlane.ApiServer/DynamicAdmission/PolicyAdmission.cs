using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Admission;
using ControlPlane.ApiServer.Auditing;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.ApiServer.Context;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.DynamicAdmission;

/// <summary>
/// Enforces ValidatingAdmissionPolicies. It uses the asynchronous stage, because a policy may compute for a second,
/// which must not happen under a lock or on every retry.
/// </summary>
internal sealed class PolicyAdmission(PipelineContext context, IAuthorizer authorizer) : AdmissionPlugin
{
    private readonly StoreCache<ImmutableArray<BoundPolicy>> _policies =
        new(context, [Registrations.Policies, Registrations.Bindings], view => Read(context, view));

    // A policy must never prevent its own repair or removal.
    public override bool Handles(in AdmissionTarget target) =>
        target.Resource != Registrations.Policies && target.Resource != Registrations.Bindings;

    public override bool BlocksFastPath(StoreView view, in AdmissionTarget target)
    {
        foreach (var policy in _policies.At(view))
        {
            if (policy.Matcher.MayMatch(target)) return true;
        }

        return false;
    }

    public override bool NeedsAsync(AdmissionRequest request)
    {
        var policies = PoliciesFor(request);
        if (policies.IsEmpty) return false;
        var reviewed = new ReviewedRequest(request, context, authorizer);
        foreach (var policy in policies)
        {
            if (policy.Matcher.Match(reviewed) is null) continue;
            foreach (var binding in policy.Bindings)
            {
                if (binding.Matcher.Match(reviewed) is not null) return true;
            }
        }

        return false;
    }

    public override ValueTask ValidateAsync(AdmissionRequest request, CancellationToken cancellationToken)
    {
        var reviewed = new ReviewedRequest(request, context, authorizer);
        foreach (var policy in PoliciesFor(request))
        {
            if (policy.Matcher.Match(reviewed) is not { } version) continue;
            var inputs = reviewed.InputsAs(version);
            foreach (var binding in policy.Bindings.Where(one => one.Matcher.Match(reviewed) is not null))
            {
                foreach (var parameter in ParamsOf(policy, binding, request, reviewed.Kinds))
                {
                    cancellationToken.ThrowIfCancellationRequested();
                    Evaluate(policy, binding, request, reviewed, name => name == "params" ? parameter : inputs(name));
                }
            }
        }

        return default;
    }

    private static ImmutableArray<BoundPolicy> Read(PipelineContext context, StoreView view)
    {
        var bindings = context.Documents(view, Registrations.Bindings)
            .ToLookup(binding => binding.Text("spec", "policyName"));
        return
        [
            .. from policy in context.Documents(view, Registrations.Policies)
               let name = policy.Text("metadata", "name")
               where bindings.Contains(name)
               select new BoundPolicy(policy, bindings[name]),
        ];
    }

    private static void Evaluate(
        BoundPolicy policy,
        PolicyBinding binding,
        AdmissionRequest request,
        ReviewedRequest reviewed,
        Func<string, JsonNode?> inputs)
    {
        var audit = AuditRecord.Current;
        if (audit is null && binding.Actions is ["Audit"]) return;
        var isMatch = policy.Expressions.Matches(inputs, reviewed.Authorize, out var error);
        if (isMatch && audit is not null)
        {
            foreach (var (key, value) in policy.Expressions.AuditAnnotations(inputs, reviewed.Authorize))
            {
                audit.AnnotateFor(policy.Name, key, value);
            }
        }

        var failures = (isMatch, error) switch
        {
            (true, _) => policy.Expressions.Validate(inputs, reviewed.Authorize),
            (false, null) => [],
            (false, { } matchError) => [(matchError, "", true, 0)],
        };
        foreach (var (message, reason, isError, index) in failures)
        {
            if (isError && policy.IgnoresFailure) continue;
            if (binding.Actions.Contains("Audit"))
            {
                var failure = new JsonObject
                {
                    ["message"] = message,
                    ["policy"] = policy.Name,
                    ["binding"] = binding.Name,
                    ["expressionIndex"] = index,
                };
                failure.SetTexts("validationActions", binding.Actions);
                audit?.AnnotateFor(
                    "validation.policy.admission.k8s.io", "validation_failure", $"[{failure.ToJsonString()}]");
            }

            if (binding.Actions.Contains("Deny")) throw Denial(request, policy, binding, message, reason);
            if (!binding.Actions.Contains("Warn")) continue;
            request.Warnings.Add($"Validation failed for {Describe(policy, binding)}: {message}");
        }
    }

    private static string Describe(BoundPolicy policy, PolicyBinding? binding) =>
        $"ValidatingAdmissionPolicy '{policy.Name}'" + (binding is null ? "" : $" with binding '{binding.Name}'");

    private static ApiException Denial(
        AdmissionRequest request, BoundPolicy policy, PolicyBinding? binding, string message, string reason)
    {
        var cause = $"{Describe(policy, binding)} denied request: {message}";
        var status = ApiErrors.Forbidden(request.Resource, request.Name, cause).Status;
        return new(status with
        {
            Code = reason switch { "Forbidden" => 403, "RequestEntityTooLarge" => 413, _ => 422 },
            Reason = reason.Length > 0 ? reason : "Invalid",
            Details = status.Details! with { Causes = [new("", "", cause)] },
        });
    }

    private ImmutableArray<BoundPolicy> PoliciesFor(AdmissionRequest request) =>
        _policies.At(request.View) is { IsEmpty: false } all && !AdmissionExemptions.Cover(request) ? all : [];

    /// <summary>Returns the values of <c>params</c>. The policy is evaluated once for each.</summary>
    private List<JsonObject?> ParamsOf(
        BoundPolicy policy, PolicyBinding binding, AdmissionRequest request, ResourceRegistry kinds)
    {
        if (policy.ParamKind is not { } kind) return [null];
        if (!kinds.TryFind(kind, out var resource))
        {
            return Fail(null, "policy",
                $"failed to find resource referenced by paramKind: '{kind.Group}/{kind.Version}, Kind={kind.Kind}'");
        }

        if (binding.Params is not { } reference) return [null];
        if (!resource.IsNamespaced && reference.Namespace.Length > 0)
        {
            return Fail(binding, "binding", "paramRef.namespace must not be provided for a cluster-scoped `paramKind`");
        }

        var referencedNamespace = reference.Namespace is "" ? request.Namespace : reference.Namespace;
        var space = resource.IsNamespaced ? referencedNamespace : null;
        if (resource.IsNamespaced && space is null)
        {
            return Fail(binding, "binding",
                "cannot use namespaced paramRef in policy binding that matches cluster-scoped resources");
        }

        List<JsonObject?> found = [];
        if (reference.Name.Length == 0)
        {
            found.AddRange(context.Documents(request.View, resource, space).Where(reference.Selector.Matches));
        }
        else if (context.Find(request.View, new(resource, space, reference.Name)) is { } record)
        {
            found.Add(StoredObjects.ToObject(resource, record).ToDocument());
        }

        return found.Count > 0 || reference.IsOptional
            ? found
            : Fail(binding, "binding", "no params found for policy binding with `Deny` parameterNotFoundAction");

        // As in Kubernetes, a configuration error denies the request even if the binding only warns.
        List<JsonObject?> Fail(PolicyBinding? named, string subject, string problem) => policy.IgnoresFailure
            ? []
            : throw Denial(request, policy, named, $"failed to configure {subject}: {problem}", "");
    }
}
