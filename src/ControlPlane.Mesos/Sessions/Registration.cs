using System.Globalization;
using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Api.Quantities;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Mesos.Protocol;
using ControlPlane.Mesos.Tasks;

namespace ControlPlane.Mesos.Sessions;

/// <summary>Maintains the Framework object behind a Mesos framework. Its ID is <c>NAME.NAMESPACE</c>.</summary>
internal sealed class Registration(ControllerContext context)
{
    public static readonly WriteQuery Write = new("mesos");

    private const string PrincipalAnnotation = "controlplane.dev/mesos-principal";
    private const string FailoverAnnotation = "controlplane.dev/mesos-failover-seconds";

    public static string IdOf(ResourceKey framework) => $"{framework.Name}.{framework.Namespace}";

    /// <summary>Returns null for a Framework that did not subscribe through the Mesos API.</summary>
    public static TimeSpan? FailoverTimeoutOf(Framework framework) => long.TryParse(
        framework.Metadata.Annotations?.GetValueOrDefault(FailoverAnnotation), CultureInfo.InvariantCulture,
        out var seconds) ? Saturating.Seconds(seconds) : null;

    /// <exception cref="ApiException">400 for more than one role.</exception>
    public static string RoleOf(FrameworkInfo info) => info.Roles.Append(info.Role).Except([""]).ToList() switch
    {
        [] => "*",
        [var role] => role,
        _ => throw ApiErrors.BadRequest("framework_info has several roles; subscribe once for each"),
    };

    /// <summary>Requires the permissions to read what the event stream contains.</summary>
    public static void RequireStreamAccess(MesosPrincipal user, string @namespace)
    {
        if (user.May("watch", Pod.Resource, @namespace) && user.May("watch", Offer.Resource, @namespace)) return;
        throw ApiErrors.ForbiddenPath($"{user.Name} cannot watch pods and offers in namespace \"{@namespace}\"; run: "
            + $"kubectl create rolebinding mesos -n {@namespace} --clusterrole controlplane:framework "
            + $"--user {user.Name}");
    }

    /// <summary>Creates the Framework, or takes over an existing one. Either way its offers are suppressed.</summary>
    /// <exception cref="ApiException">404 if the framework has been removed.</exception>
    public async Task<ResourceObject> RegisterAsync(
        MesosPrincipal user, FrameworkInfo info, CancellationToken cancellationToken)
    {
        var stored = await StoreAsync(user, info, cancellationToken);
        var isRevocable = info.Capabilities.Any(capability => capability.Type == CapabilityType.RevocableResources);
        if (isRevocable == (stored.As<Framework>().Spec.Revocable == true)) return stored;
        var patch = new JsonObject { ["spec"] = new JsonObject { ["revocable"] = isRevocable } };
        return await context.Client.MergePatchAsync(stored.Key, patch, cancellationToken, query: Write);
    }

    private async Task<ResourceObject> StoreAsync(
        MesosPrincipal user, FrameworkInfo info, CancellationToken cancellationToken)
    {
        var seconds = Math.Max(0, (long)Math.Ceiling(info.FailoverTimeout));
        var metadata = new JsonObject
        {
            ["annotations"] = new JsonObject { [PrincipalAnnotation] = user.Name, [FailoverAnnotation] = $"{seconds}" },
        };
        var spec = new JsonObject { ["tasks"] = 0, ["reviveToken"] = NewToken() };
        var document = new JsonObject { ["metadata"] = metadata, ["spec"] = spec };
        var homes = await NamespacesAsync(user, RoleOf(info), cancellationToken);
        if (info.Id is not { Value: { Length: > 0 } id })
        {
            RequireStreamAccess(user, homes[0]);
            metadata["generateName"] = $"{TaskPods.Slug(info.Name)}-";
            // The smallest offer that Mesos makes.
            spec["resources"] = new JsonObject { ["cpu"] = "10m", ["memory"] = "32Mi" };
            spec["wholeNode"] = true;
            return await user.Client.CreateAsync(
                Framework.Resource, homes[0], JsonBytes.Of(document), Write, cancellationToken);
        }

        var name = id.Split('.') is [{ Length: > 0 } own, var place]
            ? new ObjectName(place, own) : throw ApiErrors.NotFound(Framework.Resource, id);
        if (!homes.Contains(name.Namespace!))
        {
            throw ApiErrors.ForbiddenPath($"framework {id} is not in role \"{RoleOf(info)}\"; use its original role");
        }

        RequireStreamAccess(user, name.Namespace!);
        var stored = await user.Client.GetAsync(new(Framework.Resource, name.Namespace, name.Name), cancellationToken);
        return stored.As<Framework>().Metadata.Annotations?.GetValueOrDefault(PrincipalAnnotation) == user.Name
            ? await user.Client.MergePatchAsync(stored.Key, document, cancellationToken, query: Write)
            : throw ApiErrors.ForbiddenPath($"framework {id} belongs to another principal; subscribe without an ID");
    }

    /// <summary>Suppresses offers, or revives them and clears the filters.</summary>
    /// <param name="version">An optional <c>resourceVersion</c> precondition.</param>
    public Task RequestOffersAsync(
        ResourceKey framework, bool wanted, string? version, CancellationToken cancellationToken)
    {
        var patch = new JsonObject
        {
            ["spec"] = wanted ? new JsonObject { ["tasks"] = int.MaxValue, ["reviveToken"] = NewToken() }
                : new JsonObject { ["tasks"] = 0 },
        };
        if (version is not null) patch["metadata"] = new JsonObject { ["resourceVersion"] = version };
        return context.Client.MergePatchAsync(framework, patch, cancellationToken, query: Write);
    }

    /// <summary>Deletes a framework's offers, so that no call that is still in flight can launch a task.</summary>
    public async Task DiscardOffersAsync(ResourceKey framework, CancellationToken cancellationToken)
    {
        var offers = await context.Client.ListAsync(
            Offer.Resource, new(framework.Namespace, $"{Framework.Label}={framework.Name}"), cancellationToken);
        foreach (var offer in offers.Items)
        {
            await context.Client.DeleteIfExistsAsync(offer.Key, cancellationToken);
        }
    }

    public string NewToken() => $"{context.Random.NextInt64():x16}";

    /// <summary>Returns the namespaces in which the account can use a role, its own first. Never empty.</summary>
    private async Task<List<string>> NamespacesAsync(
        MesosPrincipal user, string role, CancellationToken cancellationToken)
    {
        if (user.Name.Split(':') is not ["system", "serviceaccount", var own, _])
        {
            throw ApiErrors.ForbiddenPath($"{user.Name} is not a ServiceAccount; use `kubectl create token ACCOUNT`");
        }

        if (role == "*") return [own];
        var usable = (await context.Client.ListAsync(Namespace.Resource, ListQuery.All, cancellationToken)).Items
            .Where(item => role == (item.As<Namespace>().Metadata.Labels?.GetValueOrDefault(Queue.NamespaceLabel)
                is { Length: > 0 } queue ? queue : Queue.DefaultName))
            .Select(item => item.Name).Where(name => user.May("create", Framework.Resource, name))
            .OrderBy(name => name != own).ToList();
        return usable.Count > 0 ? usable : throw ApiErrors.ForbiddenPath(
            $"{user.Name} cannot use role \"{role}\": bind "
            + $"the ClusterRole controlplane:framework to it in a namespace labeled {Queue.NamespaceLabel}={role}");
    }
}
