using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Roles;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store;

namespace ControlPlane.ApiServer.Authorization;

/// <summary>
/// The roles and bindings of one revision, indexed by subject and namespace. The cost of a decision depends only on the
/// bindings that apply to the caller. Immutable.
/// </summary>
internal sealed class RbacPolicy
{
    // Unchanged records are shared between revisions, so a rebuild parses only what changed.
    private static readonly ConditionalWeakTable<Record, Role> ParsedRoles = [];
    private static readonly ConditionalWeakTable<Record, Binding> ParsedBindings = [];

    // In all keys, the namespace "" is the cluster scope.
    private readonly Dictionary<(string Namespace, string Name), ImmutableArray<PolicyRule>> _roles = [];
    private readonly Dictionary<string, Dictionary<string, List<Grant>>> _users = new(StringComparer.Ordinal);
    private readonly Dictionary<string, Dictionary<string, List<Grant>>> _groups = new(StringComparer.Ordinal);

    /// <param name="recordsOf">Returns all valid records of a resource.</param>
    public RbacPolicy(Func<ResourceDescriptor, IEnumerable<Record>> recordsOf)
    {
        foreach (var record in recordsOf(RbacResources.ClusterRoles).Concat(recordsOf(RbacResources.Roles)))
        {
            var role = ParsedRoles.GetValue(record, static one => Role.Read(StoredObjects.ToDocument(one)));
            _roles[(role.Namespace, role.Name)] = role.Rules;
        }

        foreach (var record in
            recordsOf(RbacResources.ClusterRoleBindings).Concat(recordsOf(RbacResources.RoleBindings)))
        {
            Add(ParsedBindings.GetValue(record, static one => Binding.Read(StoredObjects.ToDocument(one))));
        }
    }

    /// <summary>Returns the rules of the role that a binding refers to, or null if it does not exist.</summary>
    /// <param name="namespace">The binding's namespace.</param>
    public ImmutableArray<PolicyRule>? FindRole(string kind, string? @namespace, string name) =>
        _roles.TryGetValue((kind == "Role" ? @namespace ?? "" : "", name), out var rules) ? rules : null;

    /// <summary>Returns a grant that allows the request, or null. Does not allocate.</summary>
    public Grant? FindGrant(Caller caller, in AccessRequest request)
    {
        if (FindGrant(_users, caller.Name, request) is { } own) return own;
        foreach (var group in caller.Groups)
        {
            if (FindGrant(_groups, group, request) is { } shared) return shared;
        }

        return null;
    }

    /// <summary>Returns the rules that apply to a caller in a namespace, or at the cluster scope for null.</summary>
    public ImmutableArray<PolicyRule> RulesFor(Caller caller, string? @namespace)
    {
        string[] scopes = string.IsNullOrEmpty(@namespace) ? [""] : ["", @namespace];
        var subjects = caller.Groups.Select(group => _groups.GetValueOrDefault(group))
            .Prepend(_users.GetValueOrDefault(caller.Name));
        return
        [
            .. scopes.SelectMany(scope => subjects.SelectMany(grants => grants?.GetValueOrDefault(scope) ?? []))
                .SelectMany(grant => grant.Rules).Distinct(),
        ];
    }

    private static Grant? FindGrant(
        Dictionary<string, Dictionary<string, List<Grant>>> subjects, string subject, in AccessRequest request)
    {
        if (!subjects.TryGetValue(subject, out var scopes)) return null;
        return FindGrant(scopes, "", request)
            ?? (request.Namespace is { } @namespace ? FindGrant(scopes, @namespace, request) : null);
    }

    private static Grant? FindGrant(Dictionary<string, List<Grant>> scopes, string scope, in AccessRequest request)
    {
        if (!scopes.TryGetValue(scope, out var grants)) return null;
        foreach (var grant in grants)
        {
            if (grant.Rules.Allow(request)) return grant;
        }

        return null;
    }

    private void Add(Binding binding)
    {
        if (FindRole(binding.RoleKind, binding.Namespace, binding.RoleName) is not { } rules) return;
        foreach (var subject in binding.Subjects)
        {
            var index = subject.IsGroup ? _groups : _users;
            var scopes = CollectionsMarshal.GetValueRefOrAddDefault(index, subject.Name, out _) ??= [];
            var grants = CollectionsMarshal.GetValueRefOrAddDefault(scopes, binding.Namespace, out _) ??= [];
            grants.Add(new(rules, subject.Reason));
        }
    }

    /// <summary>The rules that one binding gives to one subject.</summary>
    /// <param name="Reason">Names the binding, the role and the subject, for access reviews.</param>
    public sealed record Grant(ImmutableArray<PolicyRule> Rules, string Reason);

    private sealed record Role(string Namespace, string Name, ImmutableArray<PolicyRule> Rules)
    {
        public static Role Read(JsonObject role) =>
            new(role.Text("metadata", "namespace"), role.Text("metadata", "name"), PolicyRules.Of(role));
    }

    /// <param name="Name">A group or user name.</param>
    private sealed record Subject(bool IsGroup, string Name, string Reason);

    private sealed record Binding(string Namespace, string RoleKind, string RoleName, ImmutableArray<Subject> Subjects)
    {
        public static Binding Read(JsonObject binding)
        {
            var @namespace = binding.Text("metadata", "namespace");
            var name = binding.Text("metadata", "name");
            var roleKind = binding.Text("roleRef", "kind");
            var roleName = binding.Text("roleRef", "name");
            var reason = $"RBAC: allowed by {binding.Text("kind")}"
                + $" \"{(@namespace.Length == 0 ? name : $"{name}/{@namespace}")}\" of {roleKind} \"{roleName}\" to";
            return new(@namespace, roleKind, roleName, [.. binding.Items("subjects").Select(SubjectOf)]);

            Subject SubjectOf(JsonObject subject)
            {
                var kind = subject.Text("kind");
                var subjectName = subject.Text("name");
                if (kind != "ServiceAccount")
                {
                    return new(kind == "Group", subjectName, $"{reason} {kind} \"{subjectName}\"");
                }

                var accountNamespace = subject.Text("namespace") is { Length: > 0 } given ? given : @namespace;
                return new(
                    false, ServiceAccountUser.NameOf(accountNamespace, subjectName),
                    $"{reason} {kind} \"{subjectName}/{accountNamespace}\"");
            }
        }
    }
}
