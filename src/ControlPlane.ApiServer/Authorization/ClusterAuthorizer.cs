using System.Collections.Immutable;
using ControlPlane.Api.Kinds.Roles;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Context;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Authorization;

/// <summary>
/// Allows <c>system:masters</c> everything. For other callers, <see cref="ServerRoutes"/> decides about our own routes,
/// and every other request needs a built-in grant or a role.
/// </summary>
internal sealed class ClusterAuthorizer(PipelineContext context) : IAuthorizer
{
    private readonly StoreCache<RbacPolicy> _policy =
        new(context, RbacResources.All, view => new(resource => RecordsOf(context, view, resource)));

    private readonly IngressGrants _ingress = new(context);

    /// <summary>The open streams whose permissions can be withdrawn.</summary>
    public GuardMonitor Guards => LazyInitializer.EnsureInitialized(ref field, () => new(() => Policy, context.Time));

    /// <summary>The roles and bindings at this server's latest revision.</summary>
    public RbacPolicy Policy => _policy.Latest;

    public bool Allows(Caller caller, in AccessRequest request) => Allows(caller, request, out _);

    /// <param name="reason">Names the binding if a role allows the request; otherwise null.</param>
    public bool Allows(Caller caller, in AccessRequest request, out string? reason)
    {
        reason = null;
        if (caller.IsIn(Caller.Masters)) return true;
        if (!request.IsResource && ServerRoutes.Find(request) is { } route) return route.Admits(caller);
        if (BuiltInGrants.For(caller, request.Namespace).Allow(request)) return true;
        reason = Policy.FindGrant(caller, request)?.Reason;
        return reason is not null || _ingress.Allow(caller, request);
    }

    /// <summary>Returns the rules that apply to a caller, for <c>kubectl auth can-i --list</c>.</summary>
    public ImmutableArray<PolicyRule> RulesFor(Caller caller, string? @namespace) =>
    [
        .. (caller.IsIn(Caller.Masters) ? BuiltInGrants.All : BuiltInGrants.For(caller, @namespace))
            .Union(Policy.RulesFor(caller, @namespace)),
    ];

    // A corrupt role or binding grants nothing.
    private static IEnumerable<Record> RecordsOf(PipelineContext context, StoreView view, ResourceDescriptor resource)
    {
        var prefix = ObjectKeys.Prefix(resource, null);
        return view.Range(prefix, ObjectKeys.EndOf(prefix))
            .Select(record => context.Values.Check(resource, record)).OfType<Record>();
    }
}
