using ControlPlane.Api.Kinds.DaemonSets;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Kinds.StatefulSets;

namespace ControlPlane.Simulation.ControlPlanes;

/// <summary>
/// Creates, changes and deletes StatefulSets, their claims, a DaemonSet, Services and an Ingress. It reuses a few
/// names, so that a new object meets the remains of its predecessor. Its pods request no CPU, and so always fit.
/// </summary>
internal sealed class ServiceTenant(TenantClient client, SeededRandom random)
{
    public const string Ingress = "entry";

    // Only the first has claims, which tie its pods to their nodes.
    private const string Database = "db", Cache = "cache", Daemon = "logs";

    private static readonly string[] Sets = [Database, Cache];
    private static readonly string[] Services = ["front", "back"];
    private static readonly string[] Apps = [Database, Cache, Daemon, Tenant.Guarded, ReleaseTenant.App];

    private int _round;

    public async Task WorkAsync(TimeSpan end)
    {
        foreach (var name in Sets) await CreateSetAsync(name);
        await CreateServiceAsync();
        await client.RepeatAsync(end, pauseSecondsMax: 15, ActAsync);
    }

    // Returns the selector and the pod template of a workload.
    private static string PodsOf(string app, string mounts = "") => $$"""
        'selector':{'matchLabels':{'app':'{{app}}'} },'template':{'metadata':{'labels':{'app':'{{app}}'} },'spec':{
          'terminationGracePeriodSeconds':5,'containers':[{'name':'c','image':'i','volumeMounts':[{{mounts}}]}]} }
        """;

    private Task ActAsync() => random.Below(16) switch
    {
        0 or 1 => CreateSetAsync(random.Pick(Sets)),
        2 or 3 => client.PatchAsync(
            StatefulSet.Resource, random.Pick(Sets), $"{{'spec':{{'replicas':{random.Below(4)}}}}}"),
        4 => RollOutAsync(StatefulSet.Resource, random.Pick(Sets)),
        5 => client.DeleteAsync(StatefulSet.Resource, random.Pick(Sets)),
        6 => ReplaceClaimAsync($"{Database}-{random.Below(3)}"),
        7 or 8 => client.CreateAsync(
            DaemonSet.Resource, $"{{'metadata':{{'name':'{Daemon}'}},'spec':{{{PodsOf(Daemon)}}}}}"),
        9 => random.NextBool(0.7)
            ? RollOutAsync(DaemonSet.Resource, Daemon) : client.DeleteAsync(DaemonSet.Resource, Daemon),
        10 or 11 => CreateServiceAsync(),
        12 => client.PatchAsync(
            Service.Resource, random.Pick(Services), $"{{'spec':{{'selector':{{'app':'{random.Pick(Apps)}'}}}}}}"),
        13 => client.DeleteAsync(Service.Resource, random.Pick(Services)),
        _ => random.NextBool(0.7) ? CreateIngressAsync() : client.DeleteAsync(IngressView.Resource, Ingress),
    };

    private Task<ResourceObject> CreateSetAsync(string name)
    {
        var claim = """
            {'metadata':{'name':'data'},
              'spec':{'accessModes':['ReadWriteOnce'],'resources':{'requests':{'storage':'1Gi'}}}}
            """;
        var mount = name == Database ? "{'name':'data','mountPath':'/data'}" : "";
        return client.CreateAsync(StatefulSet.Resource, $$"""
            {'metadata':{'name':'{{name}}'},'spec':{'replicas':{{random.Between(1, 3)}},'serviceName':'back',
              'podManagementPolicy':'{{random.Pick(["OrderedReady", "Parallel"])}}',
              'persistentVolumeClaimRetentionPolicy':{'whenDeleted':'{{random.Pick(["Retain", "Delete"])}}',
                'whenScaled':'{{random.Pick(["Retain", "Delete"])}}'},
              'volumeClaimTemplates':[{{(name == Database ? claim : "")}}],{{PodsOf(name, mount)}} } }
            """);
    }

    // The usual way to give a member an empty volume.
    private async Task ReplaceClaimAsync(string pod)
    {
        await client.DeleteAsync(PersistentVolumeClaim.Resource, $"data-{pod}");
        await client.DeleteAsync(Pod.Resource, pod);
    }

    private Task RollOutAsync(ResourceDescriptor resource, string name) => client.PatchAsync(
        resource, name, $$"""{'spec':{'template':{'metadata':{'annotations':{'round':'{{++_round}}'} } } } }""");

    private Task<ResourceObject> CreateServiceAsync() => client.CreateAsync(Service.Resource, $$"""
        {'metadata':{'name':'{{random.Pick(Services)}}'},'spec':{'clusterIP':'{{random.Pick(["", "None"])}}',
          'selector':{'app':'{{random.Pick(Apps)}}'},'ports':[{'port':80}]} }
        """);

    private Task<ResourceObject> CreateIngressAsync() => client.CreateAsync(IngressView.Resource, $$"""
        {'metadata':{'name':'{{Ingress}}'},'spec':{'ingressClassName':'{{BuiltInIngress.ClassName}}',
          'rules':[{'host':'site.test','http':{'paths':[{'path':'/','pathType':'Prefix',
            'backend':{'service':{'name':'front','port':{'number':80} } } }]} }]} }
        """);
}
