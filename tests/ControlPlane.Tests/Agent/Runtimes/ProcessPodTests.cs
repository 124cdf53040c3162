using System.Globalization;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Runtimes.Processes;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Tests.InMemory;
using static ControlPlane.Tests.Agent.TestAgent;

namespace ControlPlane.Tests.Agent.Runtimes;

/// <summary>Runs real host processes against an in-memory API.</summary>
public sealed class ProcessPodTests
{
    // In a manifest, "$$" is an escaped dollar sign, so "$$$$" reaches the shell as its PID variable.
    [Fact]
    public async Task A_job_pod_runs_to_completion_and_leaves_its_log()
    {
        await using var agent = new TestAgent();
        await agent.Host.StartAsync(default);
        agent.Api.AddPod("a", Sh("echo out; echo err >&2"));
        var status = await agent.UntilAsync("a", "Succeeded");
        Assert.Equal("Completed", (string?)State(status)["terminated"]!["reason"]);
        Assert.Equal(0, (int)State(status)["terminated"]!["exitCode"]!);
        Assert.Equal("out\nerr\n", agent.Log("a"));
        Assert.Equal("False", Condition(status, "Ready"));
        Assert.Equal("True", Condition(status, "PodScheduled"));
        Assert.StartsWith("process://", (string?)status["containerStatuses"]![0]!["containerID"]);
    }

    [Theory]
    [InlineData("exit 3", 3)]
    [InlineData("kill -9 $$$$", 137)]
    [InlineData("kill -15 $$$$", 143)]
    public async Task Exit_codes_and_signals_are_reported(string script, int exitCode)
    {
        await using var agent = new TestAgent();
        await agent.Host.StartAsync(default);
        agent.Api.AddPod("a", Sh(script));
        var status = await agent.UntilAsync("a", "Failed");
        Assert.Equal(exitCode, (int)State(status)["terminated"]!["exitCode"]!);
        Assert.Equal("Error", (string?)State(status)["terminated"]!["reason"]);
        Assert.Equal("", agent.Log("a"));
    }

    [Fact]
    public async Task Variables_come_from_values_references_and_fields()
    {
        await using var agent = new TestAgent();
        agent.Api.Create(ConfigMap.Resource, Object("settings", new() { ["data"] = new JsonObject { ["colour"] = "blue", ["SIZE"] = "9" } }));
        agent.Api.Create(Secret.Resource, Object("keys", new() { ["data"] = new JsonObject { ["token"] = Convert.ToBase64String("s3"u8) } }));
        await agent.Host.StartAsync(default);
        // The container's shell also drops unusual names, but its initial environment still has them.
        agent.Api.AddPod("a", Sh("echo $COLOUR $TOKEN $NODE $LABEL $BOTH $PRE_SIZE $MISSING-; tr '\\0' '\\n' </proc/$$$$/environ | grep odd; echo \"$@\"", container: main =>
        {
            main["args"] = new JsonArray("$(BOTH)", "$$(BOTH)", "$(UNKNOWN)");
            main["command"]!.AsArray().Add("zero");
            main["envFrom"] = new JsonArray(new JsonObject { ["prefix"] = "PRE_", ["configMapRef"] = new JsonObject { ["name"] = "settings" } });
            main["env"] = new JsonArray(
                Reference("COLOUR", "configMapKeyRef", new() { ["name"] = "settings", ["key"] = "colour" }),
                Reference("TOKEN", "secretKeyRef", new() { ["name"] = "keys", ["key"] = "token" }),
                Reference("NODE", "fieldRef", new() { ["fieldPath"] = "spec.nodeName" }),
                Reference("LABEL", "fieldRef", new() { ["fieldPath"] = "metadata.labels['app']" }),
                Reference("MISSING", "configMapKeyRef", new() { ["name"] = "nowhere", ["key"] = "x", ["optional"] = true }),
                new JsonObject { ["name"] = "BOTH", ["value"] = "$(COLOUR)+$(TOKEN)" },
                new JsonObject { ["name"] = "odd.name", ["value"] = "kept" });
        }), labels: new() { ["app"] = "web" });
        await agent.UntilAsync("a", "Succeeded");
        Assert.Equal("blue s3 n1 web blue+s3 9 -\nodd.name=kept\nblue+s3 $(BOTH) $(UNKNOWN)\n", agent.Log("a"));
    }

    [Fact]
    public async Task A_missing_config_map_keeps_the_container_waiting_until_it_is_there()
    {
        await using var agent = new TestAgent();
        await agent.Host.StartAsync(default);
        agent.Api.AddPod("a", Sh("echo $V", container: main => main["env"] = new JsonArray(Reference("V", "configMapKeyRef", new() { ["name"] = "late", ["key"] = "v" }))));
        var status = await agent.UntilAsync("a", status => (string?)State(status)["waiting"]?["reason"] == "CreateContainerConfigError", "CreateContainerConfigError");
        Assert.Equal("configmap \"late\" not found", (string?)State(status)["waiting"]!["message"]);
        Assert.Equal(0, (int)status["containerStatuses"]![0]!["restartCount"]!);
        agent.Api.Create(ConfigMap.Resource, Object("late", new() { ["data"] = new JsonObject { ["v"] = "came" } }));
        await agent.UntilAsync("a", "Succeeded");
        Assert.Equal("came\n", agent.Log("a"));
    }

    [Fact]
    public async Task A_missing_executable_is_named_in_the_status()
    {
        await using var agent = new TestAgent();
        await agent.Host.StartAsync(default);
        agent.Api.AddPod("a", Sh("", container: main => main["command"] = new JsonArray("no-such-program")));
        var status = await agent.UntilAsync("a", "Failed");
        Assert.Equal("StartError", (string?)State(status)["terminated"]!["reason"]);
        Assert.Contains("no-such-program", (string?)State(status)["terminated"]!["message"]);
        Assert.Equal(128, (int)State(status)["terminated"]!["exitCode"]!);
    }

    [Fact]
    public async Task A_container_without_a_command_is_rejected_with_the_remedy()
    {
        await using var agent = new TestAgent();
        await agent.Host.StartAsync(default);
        agent.Api.AddPod("a", Sh("", container: main => main.Remove("command")));
        var status = await agent.UntilAsync("a", "Failed");
        Assert.Contains("set command in the manifest", (string?)State(status)["terminated"]!["message"]);
    }

    [Fact]
    public async Task Deletion_sends_SIGTERM_and_then_SIGKILL_after_the_grace_period()
    {
        await using var agent = new TestAgent();
        await agent.Host.StartAsync(default);
        agent.Api.AddPod("polite", Sh("trap 'echo bye; exit 0' TERM; echo up; while :; do sleep 0.05; done"));
        agent.Api.AddPod("stubborn", Sh("trap '' TERM; echo up; while :; do sleep 0.05; done"));
        await UntilAsync(() => IsUp(agent, "polite") && IsUp(agent, "stubborn"), () => agent.Dump("stubborn"));
        var politeLog = LogPath(agent, "polite");
        var stubbornUid = agent.Pod("stubborn")!["metadata"]!["uid"];
        agent.Api.DeletePod("polite", 30);
        await UntilAsync(() => agent.Pod("polite") is null, () => agent.Dump("polite"));
        agent.Api.DeletePod("stubborn", 1);
        await UntilAsync(() => agent.Pod("stubborn") is null, () => agent.Dump("stubborn"));
        await UntilAsync(() => !Directory.Exists(Path.Combine(agent.Data, "pods", (string)stubbornUid!)), () => "the pod's folder is left");
        Assert.Contains("delete pods/default/polite", agent.Api.AttemptedWrites);
        Assert.False(File.Exists(politeLog));
    }

    [Fact]
    public async Task A_pod_ends_with_everything_it_started()
    {
        await using var agent = new TestAgent();
        await agent.Host.StartAsync(default);
        agent.Api.AddPod("a", Sh("sleep 1000 & echo $!"));
        await agent.UntilAsync("a", "Succeeded");
        var child = int.Parse(agent.Log("a"), CultureInfo.InvariantCulture);
        await UntilAsync(() => !IsRunning(child), () => $"process {child} is left");
    }

    [Fact]
    public async Task A_pod_whose_object_is_gone_is_ended()
    {
        await using var agent = new TestAgent();
        await agent.Host.StartAsync(default);
        agent.Api.AddPod("a", Sh("echo $$$$; sleep 1000"));
        await UntilAsync(() => IsUp(agent, "a"), () => agent.Dump("a"));
        var pid = int.Parse(agent.Log("a"), CultureInfo.InvariantCulture);
        agent.Api.DeletePod("a", 0);
        await UntilAsync(() => !IsRunning(pid), () => "still running");
    }

    [Fact]
    public async Task Pods_keep_running_during_an_api_outage_and_are_reported_afterward()
    {
        await using var agent = new TestAgent();
        await agent.Host.StartAsync(default);
        var gate = Path.Combine(agent.Shared, "gate");
        agent.Api.AddPod("a", Sh($"echo up; while [ ! -e {gate} ]; do sleep 0.02; done; echo done"));
        await agent.UntilAsync("a", "Running");
        agent.Api.IsUnavailable = true;
        File.WriteAllText(gate, "");
        await UntilAsync(() => agent.Log("a").EndsWith("done\n", StringComparison.Ordinal), () => agent.Log("a"));
        Assert.Equal("Running", (string?)agent.Pod("a")!["status"]!["phase"]);
        agent.Api.IsUnavailable = false;
        await agent.UntilAsync("a", "Succeeded");
    }

    [Fact]
    public async Task A_new_agent_takes_over_what_the_old_one_left_running()
    {
        var api = new TestApi();
        var data = Directory.CreateTempSubdirectory("agent-").FullName;
        var first = new TestAgent(api, data);
        await first.Host.StartAsync(default);
        var gate = Path.Combine(first.Shared, "gate");
        api.AddPod("runs", Sh($"echo $$$$; while [ ! -e {gate} ]; do sleep 0.02; done; echo done; exit 7"));
        api.AddPod("ends", Sh($"while [ ! -e {gate}2 ]; do sleep 0.02; done; exit 8"));
        await first.UntilAsync("runs", "Running");
        await first.UntilAsync("ends", "Running");
        await UntilAsync(() => first.Log("runs").Length > 0, () => "no pid");
        await first.Host.StopAsync(killPods: false, default);

        // One pod exits while no agent is running.
        File.WriteAllText(gate + "2", "");
        var exitFile = Path.Combine(data, "pods", (string)first.Pod("ends")!["metadata"]!["uid"]!, "logs", "main", "0.exit");
        await UntilAsync(() => File.Exists(exitFile), () => "no exit code was kept");
        Assert.True(IsRunning(int.Parse(first.Log("runs"), CultureInfo.InvariantCulture)));

        await using var second = new TestAgent(api, data);
        await second.Host.StartAsync(default);
        var ended = await second.UntilAsync("ends", "Failed");
        Assert.Equal(8, (int)State(ended)["terminated"]!["exitCode"]!);
        File.WriteAllText(gate, "");
        var ran = await second.UntilAsync("runs", "Failed");
        Assert.Equal(7, (int)State(ran)["terminated"]!["exitCode"]!);
        Assert.EndsWith("done\n", second.Log("runs"));
        Assert.Equal(0, (int)ran["containerStatuses"]![0]!["restartCount"]!);
    }

    [Fact]
    public async Task Init_containers_run_in_order_before_the_others()
    {
        await using var agent = new TestAgent();
        await agent.Host.StartAsync(default);
        var file = Path.Combine(agent.Shared, "order");
        agent.Api.AddPod("a", Sh($"echo main >>{file}", spec: pod => pod["initContainers"] = new JsonArray(
            new JsonObject { ["name"] = "one", ["image"] = "i", ["command"] = new JsonArray("sh", "-c", $"sleep 0.1; echo one >>{file}") },
            new JsonObject { ["name"] = "two", ["image"] = "i", ["command"] = new JsonArray("sh", "-c", $"echo two >>{file}") })));
        var status = await agent.UntilAsync("a", "Succeeded");
        Assert.Equal("one\ntwo\nmain\n", await File.ReadAllTextAsync(file));
        Assert.True((bool)status["initContainerStatuses"]![1]!["ready"]!);
    }

    [Fact]
    public async Task A_failed_container_is_restarted_at_once_and_then_with_back_off()
    {
        await using var agent = new TestAgent();
        await agent.Host.StartAsync(default);
        agent.Api.AddPod("a", Sh("echo try; exit 1", restartPolicy: "OnFailure"));
        var status = await agent.UntilAsync("a", status => (string?)State(status)["waiting"]?["reason"] == "CrashLoopBackOff" && (int)status["containerStatuses"]![0]!["restartCount"]! == 1, "CrashLoopBackOff");
        Assert.Equal("Running", (string?)status["phase"]);
        Assert.Equal(1, (int)status["containerStatuses"]![0]!["lastState"]!["terminated"]!["exitCode"]!);
        Assert.Equal("try\n", agent.Log("a", 1));
    }

    [Fact]
    public async Task Stopping_with_pods_ends_them_and_the_next_agent_starts_them_again()
    {
        var first = new TestAgent();
        await first.Host.StartAsync(default);
        // Print the line last, so that the marker file exists once the line is visible.
        first.Api.AddPod("a", Sh("[ -e again ] && exit 0; touch again; echo $$$$; sleep 1000"));
        await UntilAsync(() => IsUp(first, "a"), () => first.Dump("a"));
        var pid = int.Parse(first.Log("a"), CultureInfo.InvariantCulture);
        await first.Host.StopAsync(killPods: true, default);
        Assert.False(IsRunning(pid));
        var stopped = (JsonObject)first.Pod("a")!["status"]!;
        Assert.Equal(("Running", "AgentStopped"),
            ((string?)stopped["phase"], (string?)State(stopped)["waiting"]!["reason"]));

        // Even with restart policy Never, an agent shutdown does not count as a pod failure.
        await using var second = new TestAgent(first.Api, first.Data);
        await second.Host.StartAsync(default);
        var status = await second.UntilAsync("a", "Succeeded");
        Assert.Equal(1, (int)status["containerStatuses"]![0]!["restartCount"]!);
        Assert.Equal(1, second.Api.All(Pod.Resource).Single().As<Pod>().Status.AgentRestartCount);
    }

    [Fact]
    public async Task An_unexpected_exit_is_reported_with_the_last_log_lines_and_repeats_are_counted()
    {
        await using var agent = new TestAgent();
        await agent.Host.StartAsync(default);
        agent.Api.AddPod("a", Sh("echo fine; printf 'bad \\tthing\\n\\n'; exit 3", restartPolicy: "OnFailure"));
        await UntilAsync(() => Failures().Any(happened => happened.Count == 2), () => string.Join('\n', Failures()));
        var reported = Assert.Single(Failures());
        Assert.Equal("Warning", reported.Type);
        Assert.Equal("Container main exited with code 3, after this output:\nfine\nbad  thing", reported.Message);
        Assert.Equal("spec.containers{main}", reported.InvolvedObject.FieldPath);

        List<Event> Failures() =>
            [.. agent.Api.All(Event.Resource).Select(item => item.As<Event>()).Where(happened => happened.Reason == "Failed")];
    }

    [Fact]
    public async Task Volumes_are_mounted_only_at_their_mount_paths()
    {
        Assert.SkipUnless(Native.EffectiveUserId() == 0 && Shim.UnsharePath is not null, "mounting needs root and unshare");
        await using var agent = new TestAgent();
        agent.Api.Create(ConfigMap.Resource, Object("files", new() { ["data"] = new JsonObject { ["a.txt"] = "from the map" } }));
        await agent.Host.StartAsync(default);
        var place = Directory.CreateTempSubdirectory("mount-").FullName;
        agent.Api.AddPod("a", Sh($"exec 2>&1; cat {place}/map/a.txt; echo >{place}/map/b || echo read-only; echo hello >{place}/empty/x && cat {place}/empty/x", container: main =>
            main["volumeMounts"] = new JsonArray(
                new JsonObject { ["name"] = "map", ["mountPath"] = $"{place}/map" },
                new JsonObject { ["name"] = "empty", ["mountPath"] = $"{place}/empty" }),
            spec: pod => pod["volumes"] = new JsonArray(
                new JsonObject { ["name"] = "map", ["configMap"] = new JsonObject { ["name"] = "files" } },
                new JsonObject { ["name"] = "empty", ["emptyDir"] = new JsonObject() })));
        await agent.UntilAsync("a", "Succeeded");
        Assert.StartsWith("from the map", agent.Log("a"));
        Assert.Contains("read-only", agent.Log("a"));
        Assert.EndsWith("hello\n", agent.Log("a"));
        Assert.Empty(Directory.EnumerateFiles(place, "*", SearchOption.AllDirectories));
        Directory.Delete(place, recursive: true);
    }

    [Fact]
    public async Task The_directory_of_a_claim_outlives_its_pods_and_goes_with_its_volume()
    {
        Assert.SkipUnless(Sandbox.IsPossible, "mounting needs root and unshare");
        await using var agent = new TestAgent();
        await agent.Host.StartAsync(default);
        var place = Path.Combine(agent.Shared, "data");
        JsonObject Using(string script) => Sh(script,
            container: main => main["volumeMounts"] = new JsonArray(
                new JsonObject { ["name"] = "v", ["mountPath"] = place }),
            spec: pod => pod["volumes"] = new JsonArray(new JsonObject
            {
                ["name"] = "v",
                ["persistentVolumeClaim"] = new JsonObject { ["claimName"] = "data" },
            }));
        agent.Api.Create(PersistentVolumeClaim.Resource, Object("data", new()
        {
            ["spec"] = new JsonObject
            {
                ["accessModes"] = new JsonArray("ReadWriteOnce"),
                ["resources"] = new JsonObject { ["requests"] = new JsonObject { ["storage"] = "1Gi" } },
            },
        }));
        agent.Api.AddPod("a", Using($"echo kept >{place}/x"));
        await agent.UntilAsync("a", status => (string?)State(status)["waiting"]?["message"]
            == "persistentvolumeclaim \"data\" is not bound yet", "waits for the volume");

        var volume = new ResourceKey(PersistentVolume.Resource, null, "pv");
        agent.Api.Create(PersistentVolume.Resource, new()
        {
            ["metadata"] = new JsonObject
            {
                ["name"] = "pv",
                ["finalizers"] = new JsonArray("kubernetes.io/pv-protection"),
            },
            ["spec"] = new JsonObject
            {
                ["accessModes"] = new JsonArray("ReadWriteOnce"),
                ["capacity"] = new JsonObject { ["storage"] = "1Gi" },
                ["persistentVolumeReclaimPolicy"] = "Delete",
                ["csi"] = new JsonObject
                {
                    ["driver"] = "controlplane.dev/local",
                    ["volumeHandle"] = "pv",
                    ["volumeAttributes"] = new JsonObject { ["node"] = "n1" },
                },
            },
            ["status"] = new JsonObject { ["phase"] = "Bound" },
        });
        var claim = new ResourceKey(PersistentVolumeClaim.Resource, "default", "data");
        agent.Api.Patch(claim, new() { ["spec"] = new JsonObject { ["volumeName"] = "pv" } });
        agent.Api.Patch(claim, new() { ["status"] = new JsonObject { ["phase"] = "Bound" } }, "status");
        await agent.UntilAsync("a", "Succeeded");
        agent.Api.DeletePod("a", 0);
        agent.Api.AddPod("b", Using($"cat {place}/x"));
        await agent.UntilAsync("b", "Succeeded");
        Assert.Equal("kept\n", agent.Log("b"));

        var directory = Path.Combine(agent.Data, "volumes", "pv");
        Assert.True(Directory.Exists(directory));
        agent.Api.Delete(volume);
        agent.Api.Patch(volume, new() { ["status"] = new JsonObject { ["phase"] = "Released" } }, "status");
        await UntilAsync(() => (string?)agent.Api.Find(PersistentVolume.Resource, null, "pv")!["status"]!["reason"]
            == "FolderRemoved", () => agent.Dump("b"));
        Assert.False(Directory.Exists(directory));
    }

    [Fact]
    public async Task A_process_that_opens_stdout_by_path_keeps_its_log()
    {
        await using var agent = new TestAgent();
        await agent.Host.StartAsync(default);
        agent.Api.AddPod("a", Sh("echo one; echo two >/dev/stdout; echo three >/dev/stderr; echo four"));
        await agent.UntilAsync("a", "Succeeded");
        Assert.Contains(agent.Log("a"), (string[])["one\ntwo\nthree\nfour\n", "one\ntwo\nfour\nthree\n"]);
    }

    [Fact]
    public async Task A_container_has_a_tmp_of_its_own_and_sees_no_data_of_agent_and_server()
    {
        Assert.SkipUnless(Sandbox.IsPossible, "mounting needs root and unshare");
        var server = NewDirectory();
        File.WriteAllText(Path.Combine(server, "ca.key"), "secret");
        await using var agent = new TestAgent(data: Path.Combine(server, "agent"),
            change: options => options with { HiddenDirectories = [server] });
        await agent.Host.StartAsync(default);
        var mark = $"mark-{Guid.NewGuid():n}";
        agent.Api.AddPod("a",
            Sh(
                $"exec 2>&1; pwd; touch /tmp/{mark} kept; ls /tmp; ls {server}; ls {server}/agent/pods | wc -l; cat {server}/ca.key ../../../../ca.key; ls"));
        await agent.UntilAsync("a", "Succeeded");
        var uid = (string)agent.Pod("a")!["metadata"]!["uid"]!;
        Assert.StartsWith($"{server}/agent/pods/{uid}/work\n{mark}\nagent\n1\n", agent.Log("a"));
        Assert.EndsWith("kept\n", agent.Log("a"));
        Assert.DoesNotContain("secret", agent.Log("a"));
        Assert.False(File.Exists($"/tmp/{mark}"));
        File.Delete(Path.Combine(server, "ca.key"));
    }

    [Fact]
    public async Task Created_mount_points_are_removed_with_the_last_container_that_uses_them()
    {
        Assert.SkipUnless(Sandbox.IsPossible, "mounting needs root and unshare");
        await using var agent = new TestAgent();
        await agent.Host.StartAsync(default);
        var place = Path.Combine(agent.Shared, "deep", "config");
        void Mount(string name) => agent.Api.AddPod(name,
            Sh($"echo $HOSTNAME >{place}/x; while [ ! -e {agent.Shared}/{name} ]; do sleep 0.02; done; cat {place}/x",
            container: main => main["volumeMounts"] = new JsonArray(
                new JsonObject { ["name"] = "v", ["mountPath"] = place }),
            spec: pod => pod["volumes"] = new JsonArray(
                new JsonObject { ["name"] = "v", ["emptyDir"] = new JsonObject() })));
        Mount("a");
        Mount("b");
        await agent.UntilAsync("a", "Running");
        await agent.UntilAsync("b", "Running");
        File.WriteAllText(Path.Combine(agent.Shared, "a"), "");
        await agent.UntilAsync("a", "Succeeded");
        Assert.True(Directory.Exists(place));
        File.WriteAllText(Path.Combine(agent.Shared, "b"), "");
        await agent.UntilAsync("b", "Succeeded");
        Assert.Equal(("a\n", "b\n"), (agent.Log("a"), agent.Log("b")));
        Assert.False(Directory.Exists(Path.GetDirectoryName(place)));
    }

    [Fact]
    public async Task A_container_runs_as_the_user_it_names()
    {
        Assert.SkipUnless(Sandbox.IsPossible, "another user needs root");
        await using var agent = new TestAgent();
        await agent.Host.StartAsync(default);
        agent.Api.AddPod("a", Sh("id -u; id -g; id -G; touch mine /tmp/mine && echo writes >/dev/stdout",
            container: main => main["securityContext"] = new JsonObject { ["runAsUser"] = 12345 },
            spec: pod => pod["securityContext"] =
                new JsonObject { ["runAsUser"] = 7, ["runAsGroup"] = 54321, ["runAsNonRoot"] = true }));
        await agent.UntilAsync("a", "Succeeded");
        Assert.Equal("12345\n54321\n54321\nwrites\n", agent.Log("a"));
    }

    [Theory]
    [InlineData(null, "container has runAsNonRoot and image will run as root")]
    [InlineData(0, "container's runAsUser breaks non-root policy")]
    public async Task A_runAsNonRoot_container_is_not_started_as_root(int? user, string message)
    {
        Assert.SkipUnless(Native.EffectiveUserId() == 0, "the agent is not root");
        await using var agent = new TestAgent();
        await agent.Host.StartAsync(default);
        agent.Api.AddPod("a",
            Sh("id -u",
                container: main => main["securityContext"] =
                    new JsonObject { ["runAsUser"] = user, ["runAsNonRoot"] = true }));
        var status = await agent.UntilAsync("a", status => State(status)["waiting"]?["message"] is not null,
            "a refusal");
        Assert.Equal("CreateContainerConfigError", (string?)State(status)["waiting"]!["reason"]);
        Assert.StartsWith(message, (string?)State(status)["waiting"]!["message"]);
    }

    [Fact]
    public async Task Secret_values_are_in_no_command_line()
    {
        await using var agent = new TestAgent();
        var value = $"secret-{Guid.NewGuid():n}";
        agent.Api.Create(Secret.Resource,
            Object("keys",
                new() { ["data"] = new JsonObject { ["db.password"] = Convert.ToBase64String(Encoding.UTF8.GetBytes(value)) } }));
        await agent.Host.StartAsync(default);
        agent.Api.AddPod("a", Sh("tr '\\0' '\\n' </proc/$$$$/environ | grep -c secret-; sleep 1000", container: main =>
            main["envFrom"] = new JsonArray(new JsonObject { ["secretRef"] = new JsonObject { ["name"] = "keys" } })));
        await UntilAsync(() => IsUp(agent, "a"), () => agent.Dump("a"));
        Assert.Equal("1\n", agent.Log("a"));
        var telling = Directory.EnumerateDirectories("/proc").Where(
            process => char.IsAsciiDigit(process[6]) && CommandLineOf(process).Contains(value));
        Assert.Empty(telling);

        static string CommandLineOf(string process)
        {
            try
            {
                return File.ReadAllText($"{process}/cmdline");
            }
            catch (IOException)
            {
                // The process has just exited.
                return "";
            }
        }
    }

    private static bool IsUp(TestAgent agent, string pod) => File.Exists(LogPath(agent, pod)) && agent.Log(pod).EndsWith('\n') && (string?)agent.Pod(pod)!["status"]!["phase"] == "Running";

    private static string LogPath(TestAgent agent, string pod) => Path.Combine(agent.Data, "pods", (string)agent.Pod(pod)!["metadata"]!["uid"]!, "logs", "main", "0.log");

    private static bool IsRunning(int pid)
    {
        var path = $"/proc/{pid.ToString(CultureInfo.InvariantCulture)}/stat";
        try
        {
            // A zombie has exited and is only waiting to be reaped.
            return !File.ReadAllText(path, Encoding.UTF8).Contains(") Z");
        }
        catch (IOException)
        {
            return false;
        }
    }

    private static JsonObject Reference(string name, string kind, JsonObject reference) => new() { ["name"] = name, ["valueFrom"] = new JsonObject { [kind] = reference } };

    private static JsonObject Object(string name, JsonObject content)
    {
        content["metadata"] = new JsonObject { ["name"] = name, ["namespace"] = "default" };
        return content;
    }
}
