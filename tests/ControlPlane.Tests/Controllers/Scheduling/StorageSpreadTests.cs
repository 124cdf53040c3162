using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.StorageClasses;
using ControlPlane.Controllers.Planning;
using ControlPlane.Tests.Controllers.Scheduling.Preemption;

namespace ControlPlane.Tests.Controllers.Scheduling;

public sealed class StorageSpreadTests
{
    [Theory]
    [InlineData(1)]
    [InlineData(6)]
    public void The_home_volumes_of_notebooks_that_start_and_stop_fill_all_nodes(int usersAtOnce)
    {
        using var cluster = new SteppedCluster();
        var api = cluster.Api;
        for (var node = 0; node < 3; node++) cluster.AddNode($"n{node}");
        var storageClass = api.Create(StorageClass.Resource, Given.Parse("{'metadata':{'name':'homes'},"
            + $"'provisioner':'{StorageClass.Local}','volumeBindingMode':'WaitForFirstConsumer'}}"));

        foreach (var users in Enumerable.Range(0, 18).Chunk(usersAtOnce))
        {
            var objects = cluster.Objects();
            var pods = users.Select(user => Start($"user{user}")).ToList();
            objects.AddRange([storageClass, .. api.All(PersistentVolumeClaim.Resource)]);
            foreach (var planned in PlacementPlanner.Plan(objects, pods, cluster.Time.GetUtcNow()))
            {
                api.Bind(planned.Pod.As<Pod>(), planned.NodeName!);
                cluster.Remove(planned.Pod.As<Pod>());
            }
        }

        var counts = api.All<PersistentVolumeClaim>().CountBy(claim => claim.SelectedNode!);
        Assert.Equal([6, 6, 6], counts.Select(node => node.Value));

        ResourceObject Start(string name)
        {
            api.Create(PersistentVolumeClaim.Resource, Given.Parse($"{{'metadata':{{'name':'{name}'}},'spec':{{"
                + "'storageClassName':'homes','accessModes':['ReadWriteOnce'],"
                + "'resources':{'requests':{'storage':'10Gi'}}}}"));
            var home = $"'volumes':[{{'name':'home','persistentVolumeClaim':{{'claimName':'{name}'}}}}]";
            var spec = Given.Requesting("1", $"'restartPolicy':'OnFailure',{home}");
            return api.Create(Pod.Resource, Given.PodDocument(name, spec));
        }
    }
}
