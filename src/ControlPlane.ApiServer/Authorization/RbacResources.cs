using System.Collections.Immutable;
using ControlPlane.Api.Kinds;

namespace ControlPlane.ApiServer.Authorization;

/// <summary>The four resources of <c>rbac.authorization.k8s.io</c>.</summary>
internal static class RbacResources
{
    public const string Group = "rbac.authorization.k8s.io";

    public static ResourceDescriptor Roles { get; } = OfKind("Role");

    public static ResourceDescriptor ClusterRoles { get; } = OfKind("ClusterRole");

    public static ResourceDescriptor RoleBindings { get; } = OfKind("RoleBinding");

    public static ResourceDescriptor ClusterRoleBindings { get; } = OfKind("ClusterRoleBinding");

    public static ImmutableArray<ResourceDescriptor> All { get; } =
        [Roles, ClusterRoles, RoleBindings, ClusterRoleBindings];

    public static ResourceDescriptor OfKind(string kind) => KindTable.Served.Get(new(Group, "v1", kind));
}
