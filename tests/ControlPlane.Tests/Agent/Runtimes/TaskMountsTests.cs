using System.Text.Json;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Runtimes.Containers;
using ControlPlane.Agent.Runtimes.Processes;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Client.Yaml;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Agent.Runtimes;

public sealed class TaskMountsTests : IDisposable
{
    private readonly Scratch _scratch = new();
    private readonly PinnedPaths _pinned;
    private readonly PodDirectory _directory;
    private readonly TaskMounts _mounts;

    public TaskMountsTests()
    {
        var pod = YamlDocuments.Read($$"""
            metadata: {uid: a, annotations: { {{JobMarkers.KeepDirectory}}: /app} }
            spec: {containers: [{name: task}]}
            """, "pod")[0].Root.Deserialize(Pod.TypeInfo)!;
        _pinned = new PinnedPaths(_scratch.DirectoryPath);
        _directory = new PodDirectory(_scratch.DirectoryPath, "a");
        _mounts = new TaskMounts(
            pod, pod.Spec.Containers[0], _directory, _scratch["run"], _pinned, new NullPodEventRecorder());
    }

    public void Dispose()
    {
        _pinned.Dispose();
        _scratch.Dispose();
    }

    [Fact]
    public void A_task_fails_to_start_if_the_layers_of_its_image_are_unknown()
    {
        var error = Assert.Throws<CannotRunException>(() => _mounts.AddTo([], root: null, home: null));
        Assert.StartsWith("this node cannot keep the files in /app", error.Message);
    }

    [Fact]
    public void A_write_fails_if_the_node_cannot_keep_it()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "only root can mount");
        Directory.CreateDirectory(_scratch["layer/app"]);
        File.WriteAllText(_scratch["layer/app/train.py"], "code");

        // The kernel rejects an upper directory that is also the work directory.
        Directory.CreateDirectory(_directory.TaskChanges);
        Directory.CreateSymbolicLink(Path.Combine(_directory.TaskData, "work"), _directory.TaskChanges);

        var mount = Assert.Single(_mounts.AddTo([], new LayeredRoot([_scratch["layer"]]), home: null));

        Assert.Equal("/app", mount.Target);
        Assert.Equal("code", File.ReadAllText(Path.Combine(mount.Source, "train.py")));
        Assert.ThrowsAny<IOException>(() => File.WriteAllText(Path.Combine(mount.Source, "model.pt"), ""));
    }
}
