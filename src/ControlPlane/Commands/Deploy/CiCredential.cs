using ControlPlane.Api.Kinds.ServiceAccounts;
using ControlPlane.Api.Resources;
using ControlPlane.Apps.Sessions;
using ControlPlane.Client.Configuration;
using ControlPlane.Commands.Access;
using ControlPlane.Platform;

namespace ControlPlane.Commands.Deploy;

/// <summary><c>controlplane app credential</c>: prints a kubeconfig with which CI deploys and promotes.</summary>
internal static class CiCredential
{
    private const string Label = "controlplane.dev/ci-credential";

    private static readonly TimeSpan LifetimeMin = TimeSpan.FromMinutes(10);

    /// <param name="targets">The namespaces to promote to, in the order in which a release reaches them.</param>
    public static async Task PrintAsync(AppSession app, string[] targets, TimeSpan lifetime, CancellationToken stop)
    {
        if (lifetime < LifetimeMin) throw new InputException("--ttl must be at least 10m");
        var cluster = app.Cluster;
        List<string> namespaces = [.. targets.Prepend(app.Store.Namespace).Distinct()];

        // Anyone with "edit" in a namespace can use its accounts. In staging, this one would lead to production.
        var key = new ResourceKey(ServiceAccount.Resource, namespaces[^1], $"{app.Store.Name}-ci");
        var account = new OwnedAccount(cluster, key, Label, app.Store.Name, "controlplane-app-credential");
        await account.EnsureAsync(stop);
        var bindingName = $"controlplane:ci:{key.Namespace}:{app.Store.Name}";
        foreach (var @namespace in namespaces)
        {
            await account.BindAsync(new(OwnedAccount.Rbac("RoleBinding"), @namespace, bindingName), "edit", stop);
        }

        var authority = await new UserApi(cluster.Connection).AuthorityAsync(stop);
        var (token, expires) = await account.IssueTokenAsync(lifetime, stop);
        var servers = cluster.Connection.Config.Servers;
        var kubeconfig = KubeConfigWriter.ToYaml(
            "controlplane", key.Name, servers, authority, token: token, @namespace: namespaces[0]);
        app.Terminal.WriteSecret(kubeconfig.TrimEnd().Split('\n'));
        var notes = app.Terminal.Error;
        notes.WriteLine($"This kubeconfig has the role edit in {string.Join(" and ", namespaces)} until {expires}.");
        notes.WriteLine($"To revoke it: controlplane delete serviceaccount {key.Name} -n {key.Namespace}");
        if (servers.All(server => server.IsLoopback))
        {
            notes.WriteLine($"warning: the server address {servers[0].Authority} works only on this host");
        }
    }
}
