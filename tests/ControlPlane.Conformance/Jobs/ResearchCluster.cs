using System.Formats.Tar;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Conformance.Deploy;
using ControlPlane.Conformance.Machines;
using ControlPlane.Harness;
using ControlPlane.Harness.Devices;
using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Jobs;

/// <summary>
/// Nodes with four mock GPUs each, such as <c>a1</c> to <c>d1</c>, and the user <c>ann</c>, who has <c>edit</c> in the
/// restricted namespace <c>research</c>. The guide's claims are directories of this host, which all nodes see.
/// </summary>
internal sealed class ResearchCluster(ITestOutputHelper output) : IAsyncDisposable
{
    private readonly List<TestDevicePlugin> _plugins = [];
    private readonly Dictionary<string, string> _environment = [];

    public MachinePool Pool { get; init; } = new() { NodeGracePeriod = "300s" };

    public JsonCluster Admin { get; private set; } = null!;

    public Scratch Scratch => Pool.Scratch;

    /// <summary>Whether every second node runs its pods with containerd.</summary>
    public bool HasContainerd { get; init; }

    /// <summary>Whether all nodes run their pods with containerd 2, as GPU nodes do.</summary>
    public bool HasOnlyContainerd2 { get; set; }

    /// <summary>Whether a node keeps only 8 MiB of a namespace's results.</summary>
    public bool LimitsResults { get; init; } = true;

    public long RegistryBytes => new DirectoryInfo(Scratch["server/registry"])
        .GetFiles("*", SearchOption.AllDirectories).Sum(file => file.Length);

    public static IEnumerable<string> GuideBlocks(string language) =>
        Regex.Matches(Repository.Read("docs/guides/jobs.md"), $"(?s)```{language}\n(.*?)\n```")
            .Select(match => match.Groups[1].Value);

    public async Task StartAsync(int nodeCount)
    {
        var kind = LimitsResults ? "few-results" : "gpus";
        if (HasOnlyContainerd2)
        {
            var version = await BinaryProcess.RunAsync("sh", Scratch.DirectoryPath, null, ["-c", "containerd -v"]);
            Assert.SkipUnless(version.Output.Contains("containerd/v2"), "run .ci/long jobs, which gets containerd 2");
            kind += "-containerd";
        }

        string[] kinds = [kind, HasContainerd ? $"{kind}-containerd" : kind];
        await Pool.StartAsync([.. Enumerable.Range(0, nodeCount).Select(index => kinds[index % 2])]);
        Admin = new(Pool.KubeConfig);
        foreach (var number in Enumerable.Range(1, nodeCount))
        {
            var directory = Scratch[$"machine-{number}/kubelet/device-plugins"];
            _plugins.Add(new(directory, "nvidia.com/gpu", [.. "abcd".Select(letter => $"{letter}{number}")]));
            await _plugins[^1].StartAsync();
        }

        await AddTeamAsync("research", "{}", "restricted");
        await AddTeamAsync("shop", "{tier: production}");
        foreach (var claim in (string[])["images", "checkpoints"])
        {
            Directory.CreateDirectory(Scratch[claim]).UnixFileMode = (UnixFileMode)0x1ff;
            var text = GuideBlocks("yaml").Single().Replace("images", claim);
            var documents = Regex.Replace(text, "nfs: .*", $"hostPath: {{path: {Scratch[claim]}}}").Split("---\n");
            await Admin.CreateAsync("/api/v1/persistentvolumes", documents[0]);
            await Admin.CreateAsync("/api/v1/namespaces/research/persistentvolumeclaims", documents[1]);
        }

        Directory.CreateDirectory(Scratch["model"]);
        File.CreateSymbolicLink($"{Directory.CreateDirectory(Scratch["bin"])}/controlplane", BinaryProcess.BinaryPath);
        _environment["PATH"] = $"{Scratch["bin"]}:{Environment.GetEnvironmentVariable("PATH")}";
        _environment["CONTROLPLANE_REGISTRIES"] = $"docker.io=http://{Pool.RegistryAddress}";
        _environment["KUBECONFIG"] = Scratch["ann.kubeconfig"];
        await RunAsync("""
            cd ..; export KUBECONFIG=kubeconfig
            controlplane user add ann --role edit -n research; controlplane user add vic --role view -n research
            """);
        await Admin.UntilAsync("/apis/controlplane.dev/v1/queues/default",
            queue => queue.Text("status", "pool", "total", "nvidia.com/gpu") == $"{4 * nodeCount}");
    }

    /// <summary>Adds the image <c>python:3</c>, whose directory <c>/wheels</c> stands in for PyPI.</summary>
    public async Task<TestImage> AddPythonAsync(params PythonWheel[] wheels)
    {
        var packages = new DebianImage(
            "python3", "python3-pip", "python3-setuptools", "python3-wheel", "bash", "libzstd1")
        {
            Variables = ["PIP_NO_INDEX=1", "PIP_FIND_LINKS=/wheels"],
        };
        var link = TestImage.Link(TarEntryType.SymbolicLink, "usr/bin/python", "python3");
        var image = await packages.BuildAsync(Scratch, TestImage.Layer([link, .. wheels.Select(one => one.ToEntry())]));
        Pool.Registry.Add("library/python:3", image);
        return image;
    }

    /// <summary>Adds the image <c>pytorch</c>, or skips the test.</summary>
    public void AddPyTorch()
    {
        var layer = Environment.GetEnvironmentVariable("CONTROLPLANE_TEST_PYTORCH");
        Assert.SkipWhen(layer is null, "run .ci/long jobs, which downloads PyTorch");

        // The packages are only unpacked, so no alternative is linked.
        const string root = "/usr/lib/x86_64-linux-gnu";
        var libraries = $"LD_LIBRARY_PATH={root}/openblas-pthread:{root}/blas:{root}/lapack";

        // On Python 3.11, PyTorch 1.13 cannot parse its own defaults of these two. No process has the local rank 9.
        var variables = new JsonArray("PATH=/usr/bin", libraries, "PET_REDIRECTS=9:1", "PET_TEE=9:1");
        var program = new JsonObject { ["Env"] = variables };
        Pool.Registry.Add(
            "library/pytorch", TestImage.Of(program, [TestImage.Binaries("bash"), File.ReadAllBytes(layer)]));
    }

    public async Task AddTeamAsync(string name, string queueSpec, string level = "baseline")
    {
        await Admin.CreateAsync("/apis/controlplane.dev/v1/queues", $"metadata: {{name: {name}}}\nspec: {queueSpec}");
        await Admin.CreateAsync("/api/v1/namespaces", $$"""
            metadata:
              name: {{name}}
              labels: {controlplane.dev/queue: {{name}}, pod-security.kubernetes.io/enforce: {{level}} }
            """);
    }

    /// <summary>Lets production take all GPUs of a pod's node for a moment.</summary>
    public async Task PreemptAsync(JsonObject pod)
    {
        var urgent = await Admin.CreateAsync("/api/v1/namespaces/shop/pods", $$"""
            metadata: {generateName: urgent-}
            spec:
              restartPolicy: Never
              nodeSelector: {kubernetes.io/hostname: {{pod.Text("spec", "nodeName")}} }
              containers: [{name: main, image: tools, command: [id], resources: {limits: {nvidia.com/gpu: 4} } }]
            """);
        await Admin.UntilAsync($"/api/v1/namespaces/shop/pods/{urgent.Text("metadata", "name")}",
            now => now.Text("status", "phase") == "Succeeded");
    }

    /// <summary>Cordons all nodes but one, and evicts a job's first task from its node.</summary>
    public async Task DrainAsync(string job, int from, int to)
    {
        await OpenOnlyAsync(to);
        var pod = await RunningTaskAsync(job, 0);
        Assert.Equal($"machine-{from}", pod.Text("spec", "nodeName"));
        var name = pod.Text("metadata", "name");
        await Admin.CreateAsync($"/api/v1/namespaces/research/pods/{name}/eviction",
            $"{{apiVersion: policy/v1, kind: Eviction, metadata: {{name: {name}}}}}");
    }

    public async Task<JsonObject> RunningTaskAsync(string job, int index)
    {
        var path = "/api/v1/namespaces/research/pods?fieldSelector=status.phase=Running&labelSelector="
            + $"controlplane.dev/job={job},batch.kubernetes.io/job-completion-index={index}";
        return (await Admin.UntilAsync(path, list => list.Items("items").Any())).Items("items").Single();
    }

    /// <summary>Cordons all nodes but one, or none if the number is null.</summary>
    public async Task OpenOnlyAsync(int? number)
    {
        foreach (var name in (await Admin.UntilAsync("/api/v1/nodes", _ => true)).Items("items")
            .Select(node => node.Text("metadata", "name")))
        {
            var isClosed = number is null || name == $"machine-{number}" ? "false" : "true";
            await Admin.PatchAsync($"/api/v1/nodes/{name}", $"spec: {{unschedulable: {isClosed}}}");
        }
    }

    public void Write(string file, string content)
    {
        Directory.CreateDirectory(Path.GetDirectoryName(Scratch[file])!);
        File.WriteAllText(Scratch[file], content);
    }

    /// <summary>Runs a script as the user, in the directory <c>model</c>.</summary>
    public async Task<Finished> RunAsync(string script, int exitCode = 0)
    {
        var result = await BinaryProcess.RunAsync("sh", Scratch["model"], _environment, ["-ec", script]);
        output.WriteLine($"{DateTime.UtcNow:T} {script}: {result}");
        Assert.Equal(exitCode, result.ExitCode);
        return result;
    }

    public BinaryProcess Start(string command) =>
        BinaryProcess.Start("sh", Scratch["model"], _environment, ["-c", $"exec {command}"]);

    public async ValueTask DisposeAsync()
    {
        if (TestContext.Current.TestState?.Result == TestResult.Failed && _environment.Count > 0)
        {
            await RunAsync("controlplane job list && controlplane get pods -o wide | grep -v Completed || true");
        }

        Admin?.Dispose();
        foreach (var plugin in _plugins) await plugin.DisposeAsync();
        await Pool.DisposeAsync();
    }
}
