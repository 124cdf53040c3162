using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Admission;

namespace ControlPlane.Tests.ApiServer.Admission;

public sealed class FastRecoveryTests
{
    [Theory]
    [InlineData("ReplicaSet", "emptyDir", 15)]
    [InlineData("ReplicationController", "secret", 15)]
    [InlineData("ReplicaSet", "persistentVolumeClaim", 300)]
    [InlineData("ReplicaSet", "hostPath", 300)]
    [InlineData("StatefulSet", "emptyDir", 300)]
    [InlineData("Job", "emptyDir", 300)]
    public void Only_replicas_without_persistent_data_leave_early(string owner, string volume, int seconds) =>
        Assert.Equal(
            seconds, FastRecovery.TolerationSeconds(PodOf(owner, volume), new() { AllowsFastRecovery = true }));

    [Fact]
    public void A_configured_toleration_applies_to_stateless_pods_too() =>
        Assert.Equal(90, FastRecovery.TolerationSeconds(PodOf(), new() { UnreachableTolerationSeconds = 90 }));

    internal static JsonObject PodOf(string owner = "ReplicaSet", string volume = "emptyDir") => JsonNode.Parse($$"""
        {
          "metadata": {"ownerReferences": [{"kind": "{{owner}}", "controller": true}]},
          "spec": {"volumes": [{"name": "v", "{{volume}}": {} }]}
        }
        """)!.AsObject();
}
