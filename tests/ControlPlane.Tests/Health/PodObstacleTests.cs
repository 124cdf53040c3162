using System.Text.Json;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Apps.Following;
using ControlPlane.Cli.Jobs;
using ControlPlane.Cli.Runtime.Follow;
using ControlPlane.Client.Yaml;
using ControlPlane.Health.Objects;

namespace ControlPlane.Tests.Health;

public sealed class PodObstacleTests
{
    private const string Crash = "lastState: {terminated: {exitCode: 3}}";

    public static MatrixTheoryData<bool, string> Failures { get; } = new([false, true],
    [
        "ErrImagePull", "ImagePullBackOff", "ErrImageNeverPull", "InvalidImageName", "CreateContainerConfigError",
        "CreateContainerError", "RunContainerError", "CrashLoopBackOff",
    ]);

    [Theory]
    [MemberData(nameof(Failures))]
    public void Every_outlet_gives_the_same_cause(bool isInit, string reason)
    {
        var isCrash = reason == "CrashLoopBackOff";
        var failing = $"state: {{waiting: {{reason: {reason}, message: the cause}}}}, {(isCrash ? Crash : "")}";
        var pod = isInit ? PodWith(failing, "state: {waiting: {reason: PodInitializing}}")
            : PodWith("state: {terminated: {exitCode: 0}}", failing);

        string?[] outlets =
        [
            PodProblem.OfStatus(pod)?.Reason, PodMessages.Current(pod), PodMessages.Between(null, pod).Last().What,
            ProcessFollower.FailureOf(pod, "web"), TaskMessages.ObstacleOf(pod),
        ];
        Assert.All(outlets, text => Assert.Contains(isCrash ? "exited with code 3" : "the cause", text));
    }

    private static Pod PodWith(string init, string main)
    {
        var document = YamlDocuments.Read($$"""
            apiVersion: v1
            kind: Pod
            metadata: {name: p, namespace: ns, uid: u, resourceVersion: "1", creationTimestamp: "2026-01-01T00:00:00Z"}
            spec: {nodeName: node, initContainers: [{name: init}], containers: [{name: web}]}
            status:
              phase: Pending
              initContainerStatuses: [{name: init, {{init}} }]
              containerStatuses: [{name: web, {{main}} }]
            """, "pod")[0].Root;
        return document.Deserialize(Pod.TypeInfo)!;
    }
}
