using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.Ingresses;

namespace ControlPlane.Controllers.Acme;

/// <summary>
/// Lists the hosts with a certificate on the Ingresses of apps, whose users cannot read the certificates. On other
/// Ingresses, the annotation would show as drift.
/// </summary>
internal static class CertifiedHosts
{
    public static void Sync(Plan plan, World world, IEnumerable<AcmeHost> certified)
    {
        var hosts = certified.SelectMany(host => host.Ingresses, (host, ingress) => (ingress.Metadata.Uid, host.Name))
            .ToLookup(one => one.Uid, one => one.Name);
        foreach (var ingress in world.All<IngressView>())
        {
            if (ingress.Metadata.Labels?.ContainsKey(AppLabels.App) != true) continue;
            var wanted = hosts.Contains(ingress.Metadata.Uid) ? string.Join(',', hosts[ingress.Metadata.Uid]) : null;
            if (wanted == ingress.Metadata.Annotations?.GetValueOrDefault(HostAnnotations.Certified)) continue;
            var patch = new JsonObject();
            patch.ObjectOrNew("metadata").ObjectOrNew("annotations")[HostAnnotations.Certified] = wanted;
            plan.Consider(ingress, () => plan.Patch(ingress, patch));
        }
    }
}
