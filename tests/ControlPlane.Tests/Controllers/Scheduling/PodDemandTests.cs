using ControlPlane.Scheduling.Constraints;

namespace ControlPlane.Tests.Controllers.Scheduling;

public sealed class PodDemandTests
{
    [Theory]
    [InlineData("nothing asked is one pod", "{'containers':[{}]}", "pods=1")]
    [InlineData("containers add up; cpu in millicores, memory in bytes, part of a unit rounded up",
        "{'containers':[{'resources':{'requests':{'cpu':'250m','memory':'1Ki'}}},{'resources':{'requests':{'cpu':'1.5','memory':'1500m'}}}]}", "cpu=1750 memory=1026 pods=1")]
    [InlineData("a limit without a request is a request", "{'containers':[{'resources':{'limits':{'cpu':'2','example.com/gpu':'1'},'requests':{'cpu':'1'}}}]}",
        "cpu=1000 example.com/gpu=1 pods=1")]
    [InlineData("an init container that asks for less than the containers changes nothing",
        "{'containers':[{'resources':{'requests':{'cpu':'3'}}}],'initContainers':[{'resources':{'requests':{'cpu':'2'}}},{'resources':{'requests':{'cpu':'2'}}}]}", "cpu=3000 pods=1")]
    [InlineData("the largest init container raises what it alone needs",
        "{'containers':[{'resources':{'requests':{'cpu':'1','memory':'5'}}}],'initContainers':[{'resources':{'requests':{'cpu':'2'}}},{'resources':{'requests':{'cpu':'4','memory':'2'}}}]}",
        "cpu=4000 memory=5 pods=1")]
    [InlineData("a sidecar runs beside the containers",
        "{'containers':[{'resources':{'requests':{'cpu':'1'}}}],'initContainers':[{'restartPolicy':'Always','resources':{'requests':{'cpu':'2'}}}]}", "cpu=3000 pods=1")]
    [InlineData("an init container runs beside the sidecars started before it, not beside those after it",
        "{'containers':[{'resources':{'requests':{'cpu':'1'}}}],'initContainers':[{'restartPolicy':'Always','resources':{'requests':{'cpu':'2'}}},{'resources':{'requests':{'cpu':'5'}}},{'restartPolicy':'Always','resources':{'requests':{'cpu':'3'}}}]}",
        "cpu=7000 pods=1")]
    [InlineData("overhead comes on top of whichever is more",
        "{'overhead':{'cpu':'250m','memory':'10'},'containers':[{'resources':{'requests':{'cpu':'1'}}}],'initContainers':[{'resources':{'requests':{'cpu':'2'}}}]}",
        "cpu=2250 memory=10 pods=1")]
    [InlineData("pod-level requests replace the containers' sum, and overhead comes on top",
        "{'resources':{'requests':{'cpu':'5'}},'overhead':{'cpu':'1'},"
            + "'containers':[{'resources':{'requests':{'cpu':'1','memory':'7'}}}]}", "cpu=6000 memory=7 pods=1")]
    [InlineData("a pod-level limit is the request unless a container requests the resource",
        "{'resources':{'limits':{'cpu':'5','memory':'9'}},'containers':[{'resources':{'requests':{'cpu':'1'}}}]}",
        "cpu=1000 memory=9 pods=1")]
    [InlineData("a negative pod-level request frees nothing",
        "{'resources':{'requests':{'cpu':'-100'}},'containers':[{}]}", "pods=1")]
    [InlineData("host ports, of containers and of sidecars, once each",
        "{'containers':[{'ports':[{'containerPort':1,'hostPort':80},{'containerPort':2,'hostPort':80,'protocol':'UDP'},{'containerPort':3}]},{'ports':[{'hostPort':80,'hostIP':'127.0.0.1'}]}],'initContainers':[{'restartPolicy':'Always','ports':[{'hostPort':81}]},{'ports':[{'hostPort':82}]}]}",
        "hostPort/TCP/80=256 hostPort/TCP/80@127.0.0.1=1 hostPort/TCP/81=256 hostPort/UDP/80=256 pods=1")]
    [InlineData("a port on two addresses is one dynamic port",
        "{'containers':[{'ports':[{'hostPort':19000,'hostIP':'10.0.0.1'},{'hostPort':19000,'hostIP':'10.0.0.2'}]}]}",
        "hostPort/TCP/19000=2 hostPort/TCP/19000@10.0.0.1=1 hostPort/TCP/19000@10.0.0.2=1 "
        + "hostPort/any/dynamic=1 pods=1")]
    [InlineData("parts of a GPU are of one, for all containers together",
        "{'containers':[{'resources':{'limits':{'controlplane.dev/gpu-milli':'300'}}},{'resources':{'limits':{'controlplane.dev/gpu-milli':'200'}}}]}",
        "nvidia.com/gpu=500 pods=1")]
    [InlineData("more than one GPU is whole ones",
        "{'containers':[{'resources':{'limits':{'nvidia.com/gpu':'1','controlplane.dev/gpu-milli':'1'}}}]}", "nvidia.com/gpu=2000 pods=1")]
    [InlineData("amounts that no node has are capped, so that sums stay sums",
        "{'containers':[{'resources':{'requests':{'memory':'5Ei'}}},{'resources':{'requests':{'memory':'5Ei'}}}]}", "memory=9007199254740992 pods=1")]
    public void A_pod_demands_its_peak_requests(string claim, string spec, string demand) =>
        Assert.True(
            demand == string.Join(' ', PodDemand.Of(Given.Spec(spec)).Select(amount => $"{amount.Key}={amount.Value}")),
            claim);
}
