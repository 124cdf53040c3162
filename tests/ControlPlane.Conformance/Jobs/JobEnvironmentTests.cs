using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Conformance.Deploy;
using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Jobs;

/// <summary>Builds projects with their real tools, and measures what an edit costs.</summary>
[Trait("Runs", "Alone")]
public sealed class JobEnvironmentTests(ITestOutputHelper output) : IAsyncDisposable
{
    // PyPI's package is such a wrapper too, around an extract of uv.
    private const string UvBackend = """
        import subprocess
        def build_editable(directory, config_settings=None, metadata_directory=None):
            return subprocess.check_output(["uv", "build-backend", "build-editable", directory], text=True).split()[-1]
        """;

    private readonly ResearchCluster _cluster = new(output) { LimitsResults = false };

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Theory(Explicit = true)]
    [InlineData(false)]
    [InlineData(true)]
    [Trait("Suite", "Long")]
    [Trait("Part", "jobs")]
    public async Task An_edit_beside_200_MiB_of_data_stores_under_1_MiB(bool usesContainerd)
    {
        const string run = "controlplane job run --from tools --cpus 10m";
        _cluster.HasOnlyContainerd2 = usesContainerd;
        await _cluster.StartAsync(nodeCount: 1);
        _cluster.Write("model/train.sh", "set -- data/*; echo $# files");

        // The first run that is measured does not pay for the base image.
        await _cluster.RunAsync($"{run} --name warm -- sh train.sh; controlplane job fetch warm ../warm");
        await _cluster.RunAsync(
            "mkdir data; head -c 200M /dev/urandom | split -b 20k -a 3 - data/; touch -d 2020-1-1 data/*");
        var first = await CpuSecondsOfAsync($"{run} -- sh train.sh | grep -x '10240 files'");
        var before = _cluster.RegistryBytes;
        _cluster.Write("model/train.sh", "set -- data/*; echo $# files after the edit");
        var second = await CpuSecondsOfAsync($"{run} -- sh train.sh | grep -x '10240 files after the edit'");
        var addedBytes = _cluster.RegistryBytes - before;
        output.WriteLine($"CPU of the first run: {first:F1} s; after an edit: {second:F1} s, and {addedBytes} bytes");
        Assert.InRange(addedBytes, 1, 1 << 20);

        await _cluster.RunAsync($"{run} --name copy -- sh -c 'for file in data/*; do : >>$file; done'");
        var fetch = await CpuSecondsOfAsync("controlplane job fetch copy");
        var peer = await CpuSecondsOfAsync("mkdir ../peer; tar c data | zstd | zstd -d | tar x -C ../peer");
        output.WriteLine($"CPU of the fetch: {fetch:F1} s; of tar and zstd: {peer:F1} s");
        await _cluster.RunAsync("diff -r data results/copy/0/data");
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "jobs")]
    public async Task An_edit_of_a_new_uv_project_stores_under_1_MiB()
    {
        await _cluster.StartAsync(nodeCount: 1);
        var uv = (await _cluster.RunAsync("command -v uv; uv --version")).Output.Split(' ', '\n');
        var image = await _cluster.AddPythonAsync(
            PythonPackages.Of("uv", "1", [("uv-1.data/scripts/uv", File.ReadAllBytes(uv[0]))]),
            PythonPackages.Of("uv_build", uv[2], [("uv_build.py", Encoding.UTF8.GetBytes(UvBackend))], "uv"));
        var large = PythonPackages.Of(
            "large", "1", [("large.py", []), ("large.bin", RandomNumberGenerator.GetBytes(20 << 20))]);
        large.Publish(_cluster.Pool.Registry, "pypi");
        var series = await _cluster.RunAsync($"""
            export UV_NO_CACHE=1 UV_PYTHON=/usr/bin/python3 NO_PROXY='*'
            uv init -q; uv add -q --no-sync --default-index http://{_cluster.Pool.RegistryAddress}/v2/pypi/simple large
            cat .python-version
            """);
        _cluster.Pool.Registry.Add($"library/python:{series.Output.Trim()}", image);

        Assert.Equal("Hello from model!", (await _cluster.RunAsync("controlplane job run -- model")).Output.Trim());
        var before = _cluster.RegistryBytes;
        _cluster.Write("model/src/model/__init__.py", "import large\ndef main(): print('edited')");
        Assert.Equal("edited", (await _cluster.RunAsync("controlplane job run -- model")).Output.Trim());
        output.WriteLine($"{_cluster.RegistryBytes - before} bytes added");
        Assert.InRange(_cluster.RegistryBytes - before, 1, 1 << 20);
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "jobs")]
    public async Task A_Conda_environment_is_built_once_and_runs()
    {
        var packages = Environment.GetEnvironmentVariable("CONTROLPLANE_TEST_CONDA_PACKAGES");
        Assert.SkipWhen(packages is null, "run .ci/long jobs, which downloads Conda's packages");
        await _cluster.StartAsync(nodeCount: 1);
        await AddCondaAsync(packages);
        _cluster.Write("model/environment.yml", """
            name: paper
            channels: [conda-forge]
            dependencies: [python=3.12, tqdm, pip, pip: [helper, -e .]]
            """);
        _cluster.Write("model/setup.py", "import setuptools\nsetuptools.setup(name='fit', package_dir={'': 'src'})");
        _cluster.Write("model/src/fit/__init__.py", "EDIT = 0");
        _cluster.Write("model/train.py", "import fit, helper, sys; print(*sys.version_info[:2], fit.EDIT)");
        _cluster.Write("model/run.sh", "python train.py | tqdm 2>/dev/null");
        const string run = "controlplane job run -- bash run.sh";
        Assert.Equal("3 12 0", (await _cluster.RunAsync(run)).Output.Trim());
        var before = _cluster.RegistryBytes;
        _cluster.Write("model/src/fit/__init__.py", "EDIT = 1");
        Assert.Equal("3 12 1", (await _cluster.RunAsync(run)).Output.Trim());
        Assert.InRange(_cluster.RegistryBytes - before, 1, 1 << 20);
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "jobs")]
    public async Task A_script_gets_its_imports_and_a_list_is_installed_despite_its_pitfalls()
    {
        _cluster.HasOnlyContainerd2 = true;
        await _cluster.StartAsync(nodeCount: 1);
        await _cluster.AddPythonAsync(
            PythonPackages.OfModule("torch", "1", ""),
            PythonPackages.Of("opencv_python_headless", "1", [("cv2.py", [])]));
        _cluster.Write("model/train.py", "import torch, cv2\nprint('imported')");
        Assert.Equal("imported", (await _cluster.RunAsync("controlplane job run -- python train.py")).Output.Trim());

        _cluster.Write("model/requirements.txt", "torch-scatter @ file:///app/scatter\r\nopencv-python\r\ntorch\r\n");
        _cluster.Write("model/scatter/setup.py",
            "import setuptools, torch\nsetuptools.setup(name='torch-scatter', py_modules=['torch_scatter'])");
        _cluster.Write("model/scatter/torch_scatter.py", "print('compiled')");
        var run = await _cluster.RunAsync("controlplane job run -- python -c 'import cv2, torch_scatter'");
        Assert.Equal("compiled", run.Output.Trim());
    }

    // Of this process's descendants, also those that have exited: servers, agents, tasks and clients.
    private static double CpuSeconds()
    {
        const int parent = 1, ownTime = 11, childrenTime = 13, end = 15, ticksPerSecond = 100;
        var processes = Directory.GetDirectories("/proc").Select(Path.GetFileName).Where(pid => pid!.All(char.IsDigit))
            .Select(pid => (Pid: pid!, Fields: StatusOf(pid!))).Where(one => one.Fields.Length > 0)
            .ToLookup(one => one.Fields[parent]);
        var ticks = StatusOf("self")[childrenTime..end].Sum(long.Parse) + TicksBelow($"{Environment.ProcessId}");
        return (double)ticks / ticksPerSecond;

        long TicksBelow(string pid) =>
            processes[pid].Sum(child => child.Fields[ownTime..end].Sum(long.Parse) + TicksBelow(child.Pid));
    }

    private static string[] StatusOf(string pid)
    {
        try
        {
            return File.ReadAllText($"/proc/{pid}/stat").Split(") ")[^1].Split(' ');
        }
        catch (IOException)
        {
            // It has exited, and counts for its parent.
            return [];
        }
    }

    private async Task<double> CpuSecondsOfAsync(string script)
    {
        var before = CpuSeconds();
        await _cluster.RunAsync(script);
        return CpuSeconds() - before;
    }

    // Serves the packages as the channel conda-forge, and adds micromamba as the default image.
    private async Task AddCondaAsync(string directory)
    {
        var registry = _cluster.Pool.Registry;
        var records = Directory.GetFiles(directory, "repodata_record.json", SearchOption.AllDirectories)
            .Select(file => (Record: JsonNode.Parse(File.ReadAllText(file))!.AsObject(), File: file)).ToList();
        foreach (var platform in (string[])["noarch", "linux-64"])
        {
            var index = new JsonObject { ["info"] = new JsonObject { ["subdir"] = platform } };
            foreach (var (record, file) in records.Where(one => one.Record.Text("subdir") == platform))
            {
                var name = record.Text("fn");
                record.Remove("url");
                index.ObjectOrNew(name.EndsWith(".conda") ? "packages.conda" : "packages")[name] = record;
                var archive = Path.GetFullPath($"{file}/../../../{name}");
                registry.Add($"conda-forge/{platform}/{name}", File.ReadAllBytes(archive));
            }

            registry.Add($"conda-forge/{platform}/repodata.json", Encoding.UTF8.GetBytes(index.ToJsonString()));
        }

        var micromamba = TestImage.Text("usr/local/bin/micromamba", "");
        micromamba.DataStream = new MemoryStream(
            File.ReadAllBytes((await _cluster.RunAsync("command -v micromamba")).Output.Trim()));
        micromamba.Mode = (UnixFileMode)0b111_101_101;
        var channels = $"http://{_cluster.Pool.RegistryAddress}/v2";
        var settings = TestImage.Text("etc/conda/.condarc", $"channel_alias: {channels}\nssl_verify: false");
        var helper = PythonPackages.OfModule("helper", "1", "").ToEntry();
        var image = new DebianImage("bash") { Variables = ["PIP_NO_INDEX=1", "PIP_FIND_LINKS=/wheels"] };
        registry.Add("condaforge/miniforge3",
            await image.BuildAsync(_cluster.Scratch, TestImage.Layer(micromamba, settings, helper)));
    }
}
