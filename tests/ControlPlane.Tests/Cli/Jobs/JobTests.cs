using System.Formats.Tar;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Results;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Builds.Building;
using ControlPlane.Builds.Planning;
using ControlPlane.Builds.Recipes;
using ControlPlane.Builds.Sources;
using ControlPlane.Cli.Jobs;
using ControlPlane.Client.Yaml;
using ControlPlane.Controllers.Jobs;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;
using ControlPlane.Images.Layers;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Cli.Jobs;

public sealed class JobTests : IDisposable
{
    private readonly Scratch _scratch = new();

    public void Dispose() => _scratch.Dispose();

    [Theory]
    [InlineData("--array 5-1")]
    [InlineData("--array 0-2147483647")]
    [InlineData("--array 100000")]
    [InlineData("--array 0-3 --nodes 2")]
    [InlineData("--parallel 2")]
    [InlineData("--nodes 0")]
    [InlineData("--memory 16")]
    [InlineData("--cpus many")]
    [InlineData("--time 0s")]
    [InlineData("--keep 9999h")]
    [InlineData("--env =1")]
    [InlineData("--volume data")]
    [InlineData("--port 70000")]
    [InlineData("--detach -it")]
    [InlineData("--input train")]
    [InlineData("--grace 48h")]
    [InlineData("--lost-after soon")]
    [InlineData("--end-with-rank-0")]
    public async Task An_invalid_flag_is_named_before_any_request(string flags)
    {
        var result = await CommandRunner.RunAsync(
            ["job", "run", .. flags.Split(' '), "--kubeconfig", _scratch["none"], "--", "true"]);
        Assert.Equal(2, result.ExitCode);
        Assert.Contains(flags.Split(' ')[0], result.Error);
    }

    [Theory]
    [InlineData("torch==2.1 ; python_version > '3' # see a/b\r\nnumpy \\\r\n --hash=sha256:0", 1)]
    [InlineData("--extra-index-url https://a.test/cu1\n-f https://a.test/\nb @ git+https://a.test/b@v1", 1)]
    [InlineData("-r base.txt\n-r requirements.txt", 2)]
    [InlineData("-r ../base.txt", null)]
    [InlineData("-e .", null)]
    [InlineData("\uFEFF-e .\r\n", null)]
    [InlineData(".[test]", null)]
    [InlineData("libs/mine", null)]
    [InlineData("mine @ file:mine", null)]
    [InlineData("mine-1-py3-none-any.whl", null)]
    [InlineData("--no-index --find-links wheels\nmine", null)]
    public void Only_requirements_without_local_files_are_installed_apart(string requirements, int? fileCount)
    {
        var project = ProjectOf(("requirements.txt", requirements), ("base.txt", "numpy"));
        Assert.Equal(fileCount, PythonRecipe.Detect(project)!.Dependencies?.Files.Count);
    }

    [Theory]
    [InlineData("[[package]]\nsource = { virtual = \".\" }", true)]
    [InlineData("[[package]]\nsource = { editable = \".\" }", false)]
    [InlineData("[[package]]\nsource = { virtual = \".\" }\n[[package]]\nsource = { directory = \"lib\" }", false)]
    public void A_uv_project_that_is_installed_itself_gets_the_full_build(string locked, bool isApart) =>
        Assert.Equal(isApart, PythonRecipe.Detect(ProjectOf(("uv.lock", locked)))!.Dependencies is not null);

    [Theory]
    [InlineData("setup.py", "", "torchrun a.py", "python:3", "Detected Python with pip: setup.py")]
    [InlineData("environment.yaml", "dependencies: [numpy]", "bash run.sh", "condaforge/miniforge3", "Detected Conda")]
    [InlineData("requirements.txt", "torch==2.0.1", "python a.py", "python:3.11", "Detected Python with pip")]
    [InlineData("requirements.txt", "torch==2.0.1\nscikit_learn==1.1.*", "python a.py", "python:3.11", "Detected")]
    [InlineData("requirements.txt", "torch==2.0.1\npandas==1.1.5", "python a.py", "python:3.9", "Detected")]
    [InlineData("requirements.txt", "numpy==2.1.0 # numpy==1.18", "python a.py", "python:3", "Detected")]
    [InlineData("requirements.txt", "torchtext", "python a.py", "python:3.12", "Detected")]
    [InlineData("a.py", "import torch", "python a.py", "python:3", "Detected Python with pip: a.py")]
    [InlineData("env.yml", "dependencies: [pip: ['-e git+https://a.test/b']]", "a", "condaforge/miniforge3", "Det")]
    [InlineData("a.py", "", "bash run.sh", "python:3", "No packages are installed")]
    [InlineData("Appfile.yaml", "from: r\nbuild: {command: a, inputs: ['*.yaml']}", "Rscript a", "r", "Building with")]
    public void A_research_project_gets_a_plan_that_an_edit_does_not_repeat(
        string file, string content, string command, string from, string report)
    {
        var project = ProjectOf((file, content));
        var request = new DeployRequest(_scratch.DirectoryPath) { Command = command };
        var plan = Assert.IsType<LayerPlan>(JobPlanner.Plan(request, project, AppDefinition.Read(request)));
        Assert.Equal(from, plan.From);
        Assert.StartsWith(report, plan.Report[0]);
        Assert.True(AppImageBuilder.InstallsApart(plan, _scratch.DirectoryPath));
    }

    [Theory]
    [InlineData("python a.py", "import os, numpy as np, torch.nn\nfrom PIL import Image", "numpy pillow torch")]
    [InlineData("bash ./run.sh", "import own.model", "scikit-learn")]
    [InlineData("python a.py", "try:\n  import torch\n\"\"\"\nimport numpy\n\"\"\"\nimport tqdm, unknown", null)]
    [InlineData("sh -c pip install torch; python a.py", "import torch", null)]
    [InlineData("python -V", "import torch", null)]
    public void A_project_without_a_list_gets_the_known_packages_that_its_script_needs(
        string command, string script, string? packages)
    {
        var project = ProjectOf(("a.py", script), ("run.sh", "python a.py\n"), ("tqdm.py", "import a"),
            ("own/model.py", "from sklearn.svm import SVC"), ("unused.py", "import pandas"));
        var install = ImportedPackages.Detect(project, command)?.Dependencies!.Script.Split("\npip_install ")[^1];
        Assert.Equal(packages, install);
    }

    [Theory]
    [InlineData("pandas==1.1.5", "1. Install Python 3.8. Then", "python:3.8")]
    [InlineData("pandas==1.1.5", "conda create -n a python=3.8.5 -y", "python:3.8")]
    [InlineData("pandas==1.1.5", "Install Python 3.8.1+, or install Python 3.7 or later", "python:3.9")]
    [InlineData("pandas==1.1.5", "Install Python 3.11", "python:3.9")]
    [InlineData("pandas", "Install Python 3.8", "python:3")]
    public void Old_pins_get_the_older_Python_that_the_readme_names(string list, string readme, string from)
    {
        var project = ProjectOf(("requirements.txt", list), ("README.md", readme));
        Assert.Equal(from, ResearchRecipe.Detect(project, wantsConda: false)!.BaseImage);
    }

    [Theory]
    [InlineData("opencv-python>=4", "installing opencv-python-headless instead")]
    [InlineData("a\nsklearn\n", "installing scikit-learn instead")]
    [InlineData("openfold@git+https://a.test/b", "openfold needs CUDA's compiler")]
    [InlineData("sklearn==0.0\nsklearn-pandas\nopencv-python-headless", "")]
    [InlineData("opencv-python==4.1 --hash=sha256:0", "")]
    public void A_job_is_told_about_the_packages_that_fail_on_the_default_image(string list, string warning)
    {
        var project = ProjectOf(("requirements.txt", list));
        var request = new DeployRequest(_scratch.DirectoryPath) { Command = "python a.py" };
        var plan = JobPlanner.Plan(request, project, AppDefinition.Read(request));
        Assert.Equal(warning.Length == 0 ? 0 : 1, plan.Warnings.Count);
        Assert.All(plan.Warnings, one => Assert.StartsWith(warning, one));
    }

    [Theory]
    [InlineData("", "python a.py", "pip", "write `{from: condaforge/miniforge3, build: {}}`")]
    [InlineData("", "uv run a.py", "pip", "without `uv run`")]
    [InlineData("{from: condaforge/miniforge3, build: {}}", "python a.py", "Conda", "ignoring requirements.txt")]
    public void A_project_with_two_lists_is_told_how_to_choose(string appfile, string command, string tool, string hint)
    {
        var project = ProjectOf(("requirements.txt", ""), ("environment.yml", ""), ("Appfile.yaml", appfile));
        var request = new DeployRequest(_scratch.DirectoryPath) { Command = command };
        var plan = JobPlanner.Plan(request, project, AppDefinition.Read(request));
        Assert.Contains(tool, plan.Report[0]);
        Assert.Contains(plan.Warnings, warning => warning.Contains(hint));
    }

    [Theory]
    [InlineData("dependencies: [tqdm, pip: [a, -e .]]", """{"dependencies":["tqdm",{"pip":["a"]}]}""")]
    [InlineData("dependencies:\n- tqdm\n- pip:\n  - '-e .' # ours", """{"dependencies":["tqdm"]}""")]
    public void Conda_installs_the_packages_without_the_project(string file, string installed)
    {
        var recipe = ResearchRecipe.Detect(ProjectOf(("environment.yml", file)), wantsConda: false);
        Assert.Contains(installed, recipe!.Dependencies!.Script);
    }

    [Fact]
    public async Task Environments_results_and_ignored_files_stay_out_of_the_image()
    {
        ProjectOf((".gitignore", "*.pt"), ("a.pt", "1"), ("env/pyvenv.cfg", ""), ("0/.controlplane-result", ""));
        var request = new DeployRequest(_scratch.DirectoryPath) { OmitsGenerated = true };
        var files = await FileSelection.SelectAsync(request, TestContext.Current.CancellationToken);
        Assert.Equal([".gitignore"], files.Paths);
        Assert.Contains(": a.pt (1 B), 0 (0 B); use --input", Assert.Single(files.Warnings));
    }

    [Theory]
    [InlineData("../outside")]
    [InlineData("link/../../outside")]
    public void A_result_writes_nothing_outside_its_directory(string name)
    {
        var tar = TestImage.Layer(TestImage.Link(TarEntryType.SymbolicLink, "link", ".."), TestImage.Text(name, "x"));
        var target = Directory.CreateDirectory(_scratch["target"]).FullName;
        var failure = Record.Exception(() => new ResultArchive(target).Extract(new MemoryStream(tar)));
        Assert.True(failure is IOException or InvalidDataException);
        Assert.Equal([target], Directory.GetFileSystemEntries(_scratch.DirectoryPath));
    }

    [Fact]
    public void A_hard_link_of_a_result_takes_no_space()
    {
        var tar = TestImage.Layer(TestImage.Text("a", "1"), TestImage.Link(TarEntryType.HardLink, "b", "a"));
        new ResultArchive(_scratch.DirectoryPath).Extract(new MemoryStream(tar));
        File.AppendAllText(_scratch["a"], "2");
        Assert.Equal("12", File.ReadAllText(_scratch["b"]));
    }

    [Fact]
    public void A_name_that_the_host_cannot_have_is_replaced_and_reported()
    {
        using var tar = new MemoryStream();
        var headers = new PaxWriter(tar);
        string[] names = ["log-12:30.txt", "nul.txt", "caf\u00e9", "caf\u00e8", "caf%E8", "a./b", "model"];
        foreach (var name in names) headers.Begin(new LayerEntry(LayerEntryKind.File, name));
        headers.Finish();
        var archive = new ResultArchive(_scratch.DirectoryPath) { IsForWindows = true };
        archive.Extract(new MemoryStream(tar.ToArray()));
        string[] expected = ["log-12%3A30.txt", "%6Eul.txt", "caf%E9", "caf%E8", "2~caf%E8", "a%2E/b", "model"];
        Assert.All(expected, name => Assert.True(File.Exists(_scratch[name]), name));
        Assert.Contains("log-12%3A30.txt", Assert.Single(archive.Warnings));
    }

    [Theory]
    [InlineData("step-9.pt", "step-9.pt")]
    [InlineData("../c/./step-9.pt", "step-9.pt")]
    [InlineData("/app/c/step-9.pt", "step-9.pt")]
    [InlineData("/output/c", ".")]
    [InlineData("../best", "../best")]
    [InlineData("../root/..", "..")]
    [InlineData("../..", null)]
    [InlineData("/application/c", null)]
    [InlineData("/etc/passwd", null)]
    [InlineData("last.pt", null)]
    [InlineData("missing", null)]
    [InlineData("../log", null)]
    public void A_link_is_fetched_if_it_stays_inside_the_result(string target, string? expected)
    {
        var tar = TestImage.Layer(Link("c/last.pt", target), Link("best", "c/step-9.pt"), Link("root", "."),
            TestImage.Text("c/step-9.pt", "9"), TestImage.Text("log", ""), TestImage.Text("log.from-directory", ""));
        var archive = new ResultArchive(_scratch.DirectoryPath);
        archive.Extract(new MemoryStream(tar));
        Assert.Equal(expected, new FileInfo(_scratch["c/last.pt"]).LinkTarget);
        Assert.Equal(expected is null, archive.Warnings.Any(warning => warning.EndsWith(": c/last.pt")));
        Assert.Equal("9", File.ReadAllText(_scratch["best"]));
    }

    [Fact]
    public void A_link_is_never_the_parent_of_another()
    {
        var tar = TestImage.Layer(Link("a/b/up", "../.."), Link("a/b/up/out", "../../.."));
        new ResultArchive(_scratch.DirectoryPath).Extract(new MemoryStream(tar));
        Assert.Null(new DirectoryInfo(_scratch["a/b/up"]).LinkTarget);
        Assert.Equal("../../..", new DirectoryInfo(_scratch["a/b/up/out"]).LinkTarget);
    }

    [Fact]
    public void Of_a_directory_only_bytecode_is_left_out()
    {
        ProjectOf((".checkpoints/best.pt", "1"), ("src/__pycache__/a.pyc", ""));
        ResultFiles.RemoveUnkept(_scratch.DirectoryPath);
        var left = Directory.GetFileSystemEntries(_scratch.DirectoryPath, "*", SearchOption.AllDirectories);
        Assert.Equal([_scratch[".checkpoints"], _scratch[".checkpoints/best.pt"]], left);
    }

    [Theory]
    [InlineData("a:Failed a:Failed a:Failed b:Succeeded", "a")]
    [InlineData("a:Failed a:Failed b:Succeeded", "")]
    [InlineData("a:Failed a:Failed a:Failed a:Succeeded b:Succeeded", "")]
    [InlineData("a:Failed a:Failed a:Failed b:Succeeded b:Failed b:Failed b:Failed", "")]
    [InlineData("a:Failed a:Failed a:Failed", "")]
    public void A_job_avoids_a_node_of_quick_failures_only_while_another_does_better(string runs, string avoided)
    {
        var pods = runs.Split(' ').Select((run, at) => PodOf("a", at, $$"""
            spec: {nodeName: {{run.Split(':')[0]}} }
            status:
              phase: {{run.Split(':')[1]}}
              containerStatuses:
              - state: {terminated: {startedAt: '1970-01-01T00:0{{at}}:00Z', finishedAt: '1970-01-01T00:0{{at}}:01Z'} }
            """)).ToList();
        Assert.Equal(avoided, AvoidedNodes.Of(pods, DateTimeOffset.UnixEpoch.AddMinutes(10)));
        Assert.Equal("", AvoidedNodes.Of(pods, DateTimeOffset.UnixEpoch.AddHours(1)));
    }

    [Fact]
    public void A_result_survives_a_restart_and_blocks_only_its_namespace_until_it_expires()
    {
        var time = new FakeTimeProvider();
        var store = new ResultStore(_scratch.DirectoryPath, limitBytes: 5000, time);
        var pod = PodOf($"{Guid.NewGuid()}", 0, "spec: {volumes: [{name: output, emptyDir: {}}]}");
        File.WriteAllText($"{Directory.CreateDirectory(store.OutputOf(pod)!).FullName}/a", new string('1', 50_000));
        store.Add(pod, hasSucceeded: true);

        store = new(_scratch.DirectoryPath, limitBytes: 5000, time);
        store.Load();
        Assert.Equal(JobMarkers.NoSpaceReason, store.CheckSpace(pod)?.Reason);
        Assert.Null(store.CheckSpace(pod with { Metadata = pod.Metadata with { Namespace = "other" } }));
        Assert.Null(store.Find("other", $"{store.List("team").Single()}"));
        time.Advance(TimeSpan.FromSeconds(60));
        Assert.Empty(store.Expired());
        time.Advance(TimeSpan.FromSeconds(1));
        store.Delete("team", Assert.Single(store.Expired()).Result);
        Assert.Null(store.CheckSpace(pod));
    }

    [Fact]
    public void Every_file_is_kept_and_later_tasks_wait_unless_they_resume_from_them()
    {
        var store = new ResultStore(_scratch.DirectoryPath, limitBytes: 1_000_000, new FakeTimeProvider());
        var job = $"{Guid.NewGuid()}";
        foreach (var minute in (int[])[1, 2, 3]) Finish(store, TaskOf("team", job, minute, resumes: true), 2_000_000);

        var models = store.Stored("team").Select(one => new FileInfo($"{store.Find("team", $"{one}")?.Changes}/model"));
        Assert.Equal([2_000_000, 2_000_000], models.Select(model => model.Length));
        Assert.Null(store.CheckSpace(TaskOf("team", job, minute: 4, resumes: true)));
        var replacedBytes = store.ReplacedBytesOf(TaskOf("team", job, minute: 4, resumes: true));
        Assert.InRange(replacedBytes, 1L, store.UsedBytes("team") - 1);
        Assert.NotNull(store.CheckSpace(TaskOf("team", $"{Guid.NewGuid()}", minute: 4, resumes: false)));
    }

    [Fact]
    public void Full_namespaces_leave_another_an_equal_part()
    {
        var store = new ResultStore(_scratch.DirectoryPath, limitBytes: 100_000, new FakeTimeProvider());
        foreach (var team in (string[])["a", "b", "c", "d"]) Finish(store, NewTask(team), 150_000);
        Assert.Null(store.CheckSpace(NewTask("e")));
        Finish(store, NewTask("e"), 75_000);
        Assert.Contains("this one has its part", store.CheckSpace(NewTask("e"))?.Message);
        Assert.Null(store.CheckSpace(NewTask("f")));

        static Pod NewTask(string team) => TaskOf(team, $"{Guid.NewGuid()}", minute: 0, resumes: false);
    }

    [Theory]
    [InlineData("EvictionByEvictionAPI", 2, true)]
    [InlineData("EvictionByEvictionAPI", 0, false)]
    [InlineData("GangMemberLost", 2, false)]
    public void A_crash_is_no_bug_if_a_peer_was_evicted_during_the_run(string reason, int hour, bool isExcused)
    {
        var crashed = PodOf("a", 0, "status: {phase: Failed, startTime: '2026-01-01T01:00:00Z'}");
        var peer = PodOf("a", 1, "status: {phase: Succeeded, conditions: [{type: DisruptionTarget, status: 'True', "
            + $"reason: {reason}, lastTransitionTime: '2026-01-01T0{hour}:00:00Z'}}]}}");
        var counted = TaskDisruptions.Apply(JobOf("a", "ann"), [crashed, peer]);
        Assert.Equal(isExcused, TaskDisruptions.HasLostPeer(counted[0]));
        Assert.Equal(PodPhase.Failed, counted[1].Status.Phase);
    }

    [Theory]
    [InlineData("ContainerStatusUnknown", "Ignore")]
    [InlineData("OOMKilled", "Count")]
    public void A_task_that_a_reboot_has_killed_runs_again(string reason, string action)
    {
        var job = JobManifest.Of(new JobRequest("/", ["true"]), "a", new JobImage("i")).Deserialize(Job.TypeInfo)!;
        var pod = PodOf("a", 0,
            $"status: {{phase: Failed, containerStatuses: [state: {{terminated: {{reason: {reason}}}}}]}}");
        Assert.Equal(action, PodFailureRules.Evaluate(job.Spec, TaskDisruptions.Apply(job, [pod])[0]).Action);
    }

    [Theory]
    [InlineData(true, "2 3 1")]
    [InlineData(false, "1 2 3")]
    public void A_row_has_the_place_in_line_the_time_left_and_the_GPUs(bool takesTurns, string places)
    {
        var running = PodOf("a", 1, """
            spec: {nodeName: one, activeDeadlineSeconds: 90, containers: [resources: {requests: {nvidia.com/gpu: 2}}]}
            status: {phase: Running, startTime: '1970-01-01T00:00:00Z'}
            """);
        var jobs = SubmittedJob.Group([JobOf("a", "ann"), JobOf("b", "ann"), JobOf("c", "bob")],
            [running, PodOf("a", 0, ""), PodOf("b", 0, ""), PodOf("c", 0, "")]);
        var queue = new JsonObject { ["spec"] = new JsonObject { ["order"] = takesTurns ? "turns" : "age" } };
        var rows = JobRow.Of(jobs, [], queue, DateTimeOffset.UnixEpoch.AddSeconds(30));
        Assert.Equal(places, string.Join(' ', rows.Select(row => row.Place)));
        Assert.Equal([JobState.Running, JobState.Waiting, JobState.Waiting], rows.Select(row => row.State));
        Assert.Equal(TimeSpan.FromMinutes(1), rows[0].TimeLeft);
        Assert.Equal(2, rows[0].Gpus);

        var reservation = new JsonObject { ["podUid"] = jobs[1].Pods[0].Metadata.Uid };
        reservation["startsBy"] = "1970-01-01T00:01:30Z";
        var messages = rows.Select(row => row.WithReservation(reservation, DateTimeOffset.UnixEpoch).Message);
        Assert.Equal([null, "starts within 90s", null], messages);
    }

    [Theory]
    [InlineData("Running", "its tasks stop, and then start again together: preempted by shop/web")]
    [InlineData("Failed", "too few")]
    public void A_row_names_the_preemption_of_a_gang_until_its_tasks_have_stopped(string phase, string expected)
    {
        var preempted = PodOf("a", 0, $$"""
            spec: {nodeName: one}
            status:
              phase: {{phase}}
              conditions: [{type: DisruptionTarget, status: 'True', message: preempted by shop/web}]
            """);
        var replacement = PodOf("a", 1, "status: {conditions: [{type: PodScheduled, message: too few}]}");
        var jobs = SubmittedJob.Group([JobOf("a", "ann")], [preempted, replacement]);
        Assert.Equal(expected, JobRow.Of(jobs, [], queue: null, DateTimeOffset.UnixEpoch).Single().Message);
    }

    private static Job JobOf(string name, string user) => YamlDocuments.Read($$"""
        metadata:
          uid: {{name}}
          labels: {controlplane.dev/job: {{name}} }
          annotations: {controlplane.dev/submitter: {{user}} }
        spec: {completions: 2, template: {spec: {schedulingGroup: {podGroupName: g} } } }
        """, "job")[0].Root.Deserialize(Job.TypeInfo)!;

    private static TarEntry Link(string name, string target) => TestImage.Link(TarEntryType.SymbolicLink, name, target);

    private void Finish(ResultStore store, Pod pod, int sizeBytes)
    {
        var directory = new PodDirectory(_scratch.DirectoryPath, pod.Metadata.Uid);
        Directory.CreateDirectory(store.OutputOf(pod)!);
        Directory.CreateDirectory(directory.TaskChanges);
        _ = directory.PrepareRun("main", 0);
        File.WriteAllText(Path.Combine(directory.TaskChanges, "model"), new string('1', sizeBytes));
        store.Add(pod, hasSucceeded: false);
    }

    private static Pod TaskOf(string team, string owner, int minute, bool resumes)
    {
        var pod = PodOf(owner, 0, "spec: {volumes: [{name: output, emptyDir: {}}]}");
        var annotations = pod.Metadata.Annotations!;
        var metadata = pod.Metadata with
        {
            Namespace = team,
            CreationTimestamp = DateTimeOffset.UnixEpoch.AddMinutes(minute),
            Annotations = resumes ? annotations.SetItem(TaskSource.Resume, $"train@{owner}") : annotations,
        };
        return pod with { Metadata = metadata };
    }

    private static Pod PodOf(string jobUid, int index, string rest) => YamlDocuments.Read($$"""
        metadata:
          namespace: team
          uid: {{Guid.NewGuid()}}
          ownerReferences: [{controller: true, uid: {{jobUid}} }]
          annotations: { {{JobMarkers.Index}}: '{{index}}', {{JobMarkers.KeepSeconds}}: '60'}
        {{rest}}
        """, "pod")[0].Root.Deserialize(Pod.TypeInfo)!;

    private Project ProjectOf(params (string Name, string Content)[] files)
    {
        foreach (var (name, content) in files)
        {
            Directory.CreateDirectory(Path.GetDirectoryName(_scratch[name])!);
            File.WriteAllText(_scratch[name], content);
        }

        return new(_scratch.DirectoryPath, [.. files.Select(file => file.Name)]);
    }
}
