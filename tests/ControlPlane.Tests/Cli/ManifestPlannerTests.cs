using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Kinds.StorageClasses;
using ControlPlane.Applying;
using ControlPlane.Client.Yaml;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Cli;

public sealed class ManifestPlannerTests
{
    [Fact]
    public async Task Pods_are_planned_with_the_claims_of_their_templates_and_follow_existing_ones()
    {
        var api = new TestApi();
        const string claim = "{accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}";
        foreach (var name in (string[])["n1", "n2"])
        {
            api.Patch(Create(Node.Resource, $"metadata: {{name: {name}}}").Key, Parse("""
                status:
                  allocatable: {cpu: "4", memory: 8Gi, pods: "110"}
                  conditions: [{type: Ready, status: "True"}]
                """), "status");
            api.Patch(new(Node.Resource, null, name), Parse("spec: {taints: null}"));
        }

        Create(StorageClass.Resource, $$"""
            metadata: {name: planned, annotations: { {{StorageClass.DefaultAnnotation}}: "true"} }
            provisioner: {{StorageClass.Local}}
            """);
        Create(PersistentVolumeClaim.Resource, $$"""
            metadata:
              name: data-db-1
              namespace: default
              annotations: { {{PersistentVolumeClaim.SelectedNodeAnnotation}}: n2}
            spec: {{claim}}
            """);
        var set = Create(StatefulSet.Resource, $$"""
            metadata: {name: db, namespace: default}
            spec:
              replicas: 3
              selector: {matchLabels: {app: db} }
              volumeClaimTemplates: [{metadata: {name: data}, spec: {{claim}} }]
              template:
                metadata: {labels: {app: db} }
                spec:
                  containers: [{name: db, image: db, volumeMounts: [{name: data, mountPath: /data}]}]
                  volumes: [{name: scratch, ephemeral: {volumeClaimTemplate: {spec: {{claim}} } } }]
            """);

        await using var dryRun = new DryRun(api, _ => throw new InvalidOperationException("not needed"), "default");
        var (_, _, pods) = Assert.Single(await ManifestPlanner.PlanAsync(api, dryRun, [set], CancellationToken.None));
        Assert.Equal(3, pods.Count(pod => pod.NodeName is not null));
        Assert.Equal("n2", pods.Single(pod => pod.Pod.Name == "db-1").NodeName);
        Assert.Single(api.All(PersistentVolumeClaim.Resource));

        ResourceObject Create(ResourceDescriptor resource, string yaml) => api.Create(resource, Parse(yaml));
    }

    private static JsonObject Parse(string yaml) => YamlDocuments.Read(yaml, "test")[0].Root.AsObject();
}
