using System.Formats.Tar;
using System.Text.Json.Nodes;
using ControlPlane.Agent;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Networking.Firewall;
using ControlPlane.Agent.Networking.Links;
using ControlPlane.Agent.Networking.Netlink;
using ControlPlane.Agent.Networking.Nftables;
using ControlPlane.Agent.Runtimes.Containers;
using ControlPlane.Agent.Runtimes.Processes;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.RuntimeClasses;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Wire;
using ControlPlane.Harness.Images;
using ControlPlane.Tests.Agent.Streams;
using ControlPlane.Tests.Controllers.Scheduling;
using static ControlPlane.Tests.Agent.TestAgent;

namespace ControlPlane.Tests.Agent.Runtimes;

/// <summary>Runs real containers from a loopback registry against an in-memory API.</summary>
[Collection(ImageSupport.OneAtATime)]
public sealed class ContainerPodTests : IAsyncLifetime
{
    private static readonly Lazy<byte[]> Programs = new(() => TestImage.Binaries(
        "sh", "cat", "id", "sleep", "ls", "hostname", "touch", "mkdir", "grep", "ln", "unshare", "stat"));

    private readonly FakeRegistry _registry = new();
    private IAsyncDisposable? _server;
    private string _image = "";

    public async ValueTask InitializeAsync()
    {
        if (ImageSupport.Missing() is { } missing) Assert.Skip(missing);
        _registry.Add("team/shell:1", TestImage.Of(new()
        {
            ["Entrypoint"] = new JsonArray("sh", "-c"),
            ["Cmd"] = new JsonArray("echo $GREETING $HOME $$; id -u; cat /proc/1/comm"),
            ["Env"] = new JsonArray("GREETING=hello"),
        }, [Programs.Value, TestImage.Layer(TestImage.DirectoryEntry("tmp", 0x3ff), TestImage.Text("only-here", "x"),
            TestImage.Text("etc/passwd", "root:x:0:0::/root:/bin/sh\nweb:x:101:102::/srv:/bin/sh\n"))],
            TestImage.Gzip));
        (_server, var address) = await _registry.ServeAsync();
        _image = $"{address}/team/shell:1";
    }

    public async ValueTask DisposeAsync()
    {
        if (_server is not null) await _server.DisposeAsync();
        _registry.Dispose();
    }

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task An_image_runs_its_own_command_as_process_1()
    {
        await using var agent = await StartAsync();
        agent.Api.AddPod("plain", ImagePod());
        var plain = await agent.UntilAsync("plain", "Succeeded");
        Assert.Equal("hello /root 1\n0\nsh\n", agent.Log("plain"));
        Assert.EndsWith($"/team/shell@{ManifestDigest()}", (string?)plain["containerStatuses"]![0]!["imageID"]);
    }

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task A_container_sees_only_the_files_of_its_image()
    {
        await using var agent = await StartAsync();
        agent.Api.AddPod("own", ImagePod("ls /; exit 1"));
        await agent.UntilAsync("own", "Failed");
        Assert.Contains("only-here", agent.Log("own"));
        Assert.DoesNotContain("home", agent.Log("own"));
    }

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task A_user_of_the_image_reads_a_ConfigMap_and_writes_only_to_an_emptyDir()
    {
        await using var agent = await StartAsync();
        agent.Api.Create(ConfigMap.Resource, new()
        {
            ["metadata"] = new JsonObject { ["name"] = "settings", ["namespace"] = "default" },
            ["data"] = new JsonObject { ["colour"] = "blue" },
        });
        agent.Api.AddPod("volumes", ImagePod("cat /config/colour; echo; "
            + "(echo x > /config/new) 2>/dev/null || echo read-only; echo kept > /data/f; cat /data/f; id -u; id -g; "
            + "hostname; echo again > /dev/stdout", main =>
            {
                main["securityContext"] = new JsonObject { ["runAsUser"] = 101 };
                main["volumeMounts"] = new JsonArray(Mount("config"), Mount("data"));
            }, spec => spec["volumes"] = new JsonArray(
                new JsonObject { ["name"] = "config", ["configMap"] = new JsonObject { ["name"] = "settings" } },
                new JsonObject { ["name"] = "data", ["emptyDir"] = new JsonObject() })));
        await agent.UntilAsync("volumes", "Succeeded");
        Assert.Equal("blue\nread-only\nkept\n101\n102\nvolumes\nagain\n",
            agent.Log("volumes"));
    }

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task A_containers_exit_code_is_reported()
    {
        await using var agent = await StartAsync();
        agent.Api.AddPod("ended", ImagePod("exit 3"));
        var ended = await agent.UntilAsync("ended", "Failed");
        Assert.Equal(3, (int)State(ended)["terminated"]!["exitCode"]!);
    }

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task A_container_above_its_memory_limit_is_OOMKilled()
    {
        await using var agent = await StartAsync();
        agent.Api.AddPod("greedy", ImagePod("x=x; while :; do x=$x$x; done", main => main["resources"] = new JsonObject
        {
            ["limits"] = new JsonObject { ["memory"] = "20Mi", ["cpu"] = "500m" },
        }));
        var greedy = await agent.UntilAsync("greedy", "Failed");
        Assert.Equal(("OOMKilled", 137), ((string?)State(greedy)["terminated"]!["reason"],
            (int)State(greedy)["terminated"]!["exitCode"]!));
    }

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task A_missing_program_is_a_StartError_that_leaves_no_cgroup()
    {
        await using var agent = await StartAsync();
        agent.Api.AddPod("wrong", ImagePod("", main => main["command"] = new JsonArray("no-such-program")));
        var wrong = await agent.UntilAsync("wrong", "Failed");
        Assert.Equal("StartError", (string?)State(wrong)["terminated"]!["reason"]);
        Assert.Contains("exec: \"no-such-program\": executable file not found in $PATH",
            (string?)State(wrong)["terminated"]!["message"]);
        var group = $"controlplane/{agent.Pod("wrong")!["metadata"]!["uid"]}-main-0";
        Assert.False(
            Path.Exists($"{ControlGroup.HostRoot}/{group}") || Path.Exists($"{ControlGroup.HostRoot}/pids/{group}"));
    }

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task A_program_that_is_open_for_writing_starts_once_it_is_closed()
    {
        await using var agent = await StartAsync();
        await using (var program = File.Create($"{agent.Shared}/run"))
        {
            program.Write(File.ReadAllBytes(TestImage.FindBinary("sh")!));
            File.SetUnixFileMode(program.SafeFileHandle, (UnixFileMode)0b111_101_101);
            agent.Api.AddPod("busy", ImagePod("echo ran", main =>
            {
                main["command"] = new JsonArray("/lent/run", "-c");
                main["volumeMounts"] = new JsonArray(Given.Parse("{'name':'v','mountPath':'/lent'}"));
            }, spec => spec["volumes"] =
                new JsonArray(Given.Parse($"{{'name':'v','hostPath':{{'path':'{agent.Shared}'}}}}"))));
            var busy = await agent.UntilAsync("busy", status => $"{State(status)}".Contains("Text file busy"), "busy");
            Assert.Equal("CreateContainerError", (string?)State(busy)["waiting"]?["reason"]);
        }

        await agent.UntilAsync("busy", "Succeeded");
        Assert.Equal("ran\n", agent.Log("busy"));
    }

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task A_container_has_the_requested_privileges_and_no_symlink_escapes_a_volume()
    {
        const string Rights = "grep -E '^(CapEff|NoNewPrivs|Seccomp):' /proc/self/status; id -G; touch /new";
        await using var agent = await StartAsync();
        agent.Api.AddPod("usual", ImagePod($"{Rights}; unshare --user id"));
        agent.Api.AddPod("strict", ImagePod(Rights, main => main["securityContext"] = Given.Parse(
            "{'capabilities':{'drop':['ALL'],'add':['NET_ADMIN','MKNOD']},'readOnlyRootFilesystem':true,"
            + "'allowPrivilegeEscalation':false}"), spec => spec["securityContext"] = Given.Parse(
            "{'supplementalGroups':[7],'seccompProfile':{'type':'Unconfined'}}")));
        agent.Api.AddPod("mighty", ImagePod("ls /dev; grep ' /sys sysfs rw' /proc/mounts && unshare --net id",
            main => main["securityContext"] = Given.Parse("{'privileged':true}")));
        agent.Api.AddPod("files", ImagePod("ulimit -Sn; ulimit -Hn"));
        agent.Api.Create(RuntimeClassAdmission.Resource,
            Given.Parse("{'metadata':{'name':'gvisor'},'handler':'gvisor'}"));
        agent.Api.AddPod("walled", ImagePod(spec: spec => spec["runtimeClassName"] = "gvisor"));
        agent.Api.AddPod("shared", ImagePod("id -G; touch /part/new; stat -c %g /part/new",
            main => main["volumeMounts"] =
                new JsonArray(Given.Parse("{'name':'data','mountPath':'/part','subPath':'a/b'}")),
            spec =>
            {
                spec["securityContext"] = Given.Parse("{'runAsUser':101,'fsGroup':9}");
                spec["volumes"] = new JsonArray(Given.Parse("{'name':'data','emptyDir':{}}"));
            }));
        foreach (var part in (string[])["folder", "link"])
        {
            agent.Api.AddPod(part, ImagePod("ls /part; grep -o '/part tmpfs.*size=1024k' /proc/mounts",
                main => main["volumeMounts"] =
                    new JsonArray(Given.Parse($"{{'name':'data','mountPath':'/part','subPath':'{part}/etc'}}")),
                spec =>
                {
                    spec["volumes"] = new JsonArray(
                        Given.Parse("{'name':'data','emptyDir':{'medium':'Memory','sizeLimit':'1Mi'}}"));
                    spec["initContainers"] = ImagePod("mkdir -p /data/folder/etc/own; ln -s / /data/link", before =>
                    {
                        before["name"] = "before";
                        before["volumeMounts"] = new JsonArray(Mount("data"));
                    })["containers"]!.DeepClone();
                }));
        }

        await agent.UntilAsync("files", "Succeeded");
        var limits = Array.ConvertAll(agent.Log("files").Trim().Split('\n'), int.Parse);
        Assert.Equal(Math.Min(65_536, limits[1]), limits[0]);
        await agent.UntilAsync("usual", "Failed");
        Assert.Equal("CapEff:\t00000000a00425fb\nNoNewPrivs:\t0\nSeccomp:\t2\n0\n"
            + "unshare: unshare failed: Operation not permitted\n", agent.Log("usual"));
        await agent.UntilAsync("strict", "Failed");
        Assert.Matches("CapEff:\t0+1000\nNoNewPrivs:\t1\n.*\n0 7\n.*Read-only file system\n", agent.Log("strict"));
        await agent.UntilAsync("mighty", "Succeeded");
        Assert.All(Directory.GetFiles("/dev"), device => Assert.Contains(device[5..], agent.Log("mighty")));
        var walled = await agent.UntilAsync(
            "walled", status => status.ToJsonString().Contains("has no such runtime"), "an unknown handler");
        Assert.Equal("Pending", (string?)walled["phase"]);
        await agent.UntilAsync("shared", "Succeeded");
        Assert.Equal("102 9\n9\n", agent.Log("shared"));
        await agent.UntilAsync("folder", "Succeeded");
        Assert.StartsWith("own\n/part tmpfs", agent.Log("folder"));
        var link = await agent.UntilAsync(
            "link", status => status.ToJsonString().Contains("contains a symbolic link"), "a rejected subPath");
        Assert.Equal("CreateContainerConfigError", (string?)State(link)["waiting"]!["reason"]);
        var linkDirectory = $"{agent.Data}/pods/{agent.Pod("link")!["metadata"]!["uid"]}";
        agent.Api.DeletePod("link", 0);
        await UntilAsync(() => !Directory.Exists(linkDirectory), () => $"{linkDirectory} is removed");
        Assert.DoesNotContain(agent.Data, File.ReadAllText("/proc/mounts"));
    }

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task A_Secret_is_mounted_from_memory_and_the_hosts_interrupts_are_masked()
    {
        await using var agent = await StartAsync();
        agent.Api.Create(Secret.Resource,
            Given.Parse("{'metadata':{'name':'login','namespace':'default'},'data':{'key':'eAo='}}"));
        agent.Api.Create(ConfigMap.Resource,
            Given.Parse("{'metadata':{'name':'plain','namespace':'default'},'data':{'key':'y'}}"));
        agent.Api.AddPod("reader", ImagePod("cat /first /all/key /one /proc/interrupts; stat -f -c %T /all /one",
            main => main["volumeMounts"] = new JsonArray(
                Given.Parse("{'name':'c','mountPath':'/first','subPath':'key'}"),
                Given.Parse("{'name':'v','mountPath':'/all'}"),
                Given.Parse("{'name':'v','mountPath':'/one','subPath':'key'}")),
            spec => spec["volumes"] = new JsonArray(Given.Parse("{'name':'c','configMap':{'name':'plain'}}"),
                Given.Parse("{'name':'v','secret':{'secretName':'login'}}"))));

        await agent.UntilAsync("reader", "Succeeded");

        Assert.Equal("yx\nx\ntmpfs\ntmpfs\n", agent.Log("reader"));
        await UntilAsync(() => !File.ReadAllText("/proc/mounts").Contains($"{agent.Data}/pods"), () => "unmounted");
    }

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task A_finished_pod_leaves_no_copy_of_its_Secret_on_the_node()
    {
        await using var agent = await StartAsync();
        agent.Api.Create(Secret.Resource,
            Given.Parse("{'metadata':{'name':'login','namespace':'default'},'data':{'KEY':'aHVudGVyMg=='}}"));
        agent.Api.AddPod("reader", ImagePod("echo ${#KEY}",
            main => main["envFrom"] = new JsonArray(Given.Parse("{'secretRef':{'name':'login'}}"))));

        await agent.UntilAsync("reader", "Succeeded");

        Assert.Equal("7\n", agent.Log("reader"));
        var files = Directory.GetFiles($"{agent.Data}/pods", "*", SearchOption.AllDirectories);
        Assert.DoesNotContain(files, file => new FileInfo(file).Length > 0
            && File.ReadAllText(file) is var text && (text.Contains("hunter2") || text.Contains("aHVudGVyMg")));
    }

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task A_hostile_image_cannot_reach_the_host_during_startup()
    {
        await using var agent = await StartAsync();
        var outside = agent.Shared;
        Directory.CreateDirectory($"{outside}/lent");
        File.WriteAllText($"{outside}/secret", "ESCAPED");
        List<string> pods = [];
        void Attack(string script, string directory, params TarEntry[] entries)
        {
            pods.Add($"attack{pods.Count}");
            _registry.Add($"team/{pods[^1]}:1", TestImage.Of(
                new() { ["Entrypoint"] = new JsonArray("sh", "-c"), ["WorkingDir"] = directory },
                [Programs.Value, TestImage.Layer([TestImage.Text("own", pods[^1]), .. entries])]));
            agent.Api.AddPod(pods[^1], ImagePod($"exec 2>/dev/null; {script}", main =>
            {
                main["image"] = _image.Replace("shell", pods[^1]);
                main["volumeMounts"] = new JsonArray(Given.Parse("{'name':'v','mountPath':'/lent','readOnly':true}"));
            }, spec => spec["volumes"] =
                new JsonArray(Given.Parse($"{{'name':'v','hostPath':{{'path':'{outside}/lent'}}}}"))));
        }

        static TarEntry Link(string name, string target) => TestImage.Link(TarEntryType.SymbolicLink, name, target);

        // The working directory is a descriptor left open during startup: the host's root or a volume (CVE-2024-21626).
        foreach (var descriptor in Enumerable.Range(8, 12).Append(43))
        {
            Attack($"cat .{outside}/secret ../secret", $"/proc/self/fd/{descriptor}");
        }

        // A mount point is created through a symlink, above the root or in a volume that should be read-only.
        Attack("", "/", Link("etc/hosts", $"/..{outside}/made"));
        Attack("", "/", Link("etc/hosts", "/proc/self/fd/43/made"));

        // A volume is mounted on the root, where it shields the host's root from the unmount and stays writable.
        Attack($"cat /..{outside}/secret; touch /../made", "/", Link("lent", "/"));

        // The volume redirects the path to /proc, so that its protection is lost.
        Attack("test -w /real/sys/kernel/core_pattern && echo ESCAPED", "/",
            TestImage.DirectoryEntry("real"), Link("lent/way", "/real"), Link("proc", "/lent/way"));
        Attack("cat /null && echo ESCAPED", "/",
            new PaxTarEntry(TarEntryType.CharacterDevice, "null") { DeviceMajor = 1, DeviceMinor = 3 });

        // A benign image with symlinks at these paths still runs.
        Attack("cat /etc/hostname; ls /lent/ && ! touch /lent/made", "/", TestImage.DirectoryEntry("real"),
            Link("lent", "real"), Link("etc/hostname", "../real-name"));
        await agent.UntilAsync(pods[^1], "Succeeded");
        Assert.Equal($"{pods[^1]}\n", agent.Log(pods[^1]));

        List<string> escaped = [];
        foreach (var pod in pods)
        {
            var status = await agent.UntilAsync(pod, now => State(now)["terminated"] is not null
                || (string?)State(now)["waiting"]?["reason"] == "CreateContainerError", "ended or refused");
            if (State(status)["terminated"] is not null && agent.Log(pod).Contains("ESCAPED")) escaped.Add(pod);
        }

        Assert.Equal("", string.Join(' ', escaped.Concat(
            Directory.EnumerateFileSystemEntries(outside, "made", SearchOption.AllDirectories))));

        // With #!/proc/self/exe, a container can obtain the syscall interpreter (CVE-2019-5736).
        Assert.NotNull(Record.Exception(() => File.AppendAllText(SyscallInterpreter.Path, "x")));
        Assert.Equal(SyscallInterpreter.BuildExecutable(), File.ReadAllBytes(SyscallInterpreter.Path));
    }

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task A_container_outlives_its_agent_and_is_probed_by_commands()
    {
        var data = Directory.CreateTempSubdirectory("agent-").FullName;
        var api = new InMemory.TestApi();
        var first = await StartAsync(api, data);
        api.AddPod("a", ImagePod("trap 'echo bye; exit 7' TERM; echo up; while :; do sleep 0.05; done", main =>
        {
            main["volumeMounts"] = new JsonArray(Mount("data"));
            main["readinessProbe"] = new JsonObject
            {
                ["exec"] = new JsonObject { ["command"] = new JsonArray("cat", "/data/ready") },
                ["periodSeconds"] = 1,
            };
        }, spec => spec["volumes"] = new JsonArray(
            new JsonObject { ["name"] = "data", ["emptyDir"] = new JsonObject() })));
        var status = await first.UntilAsync("a", "Running");
        Assert.Equal("False", Condition(status, "Ready"));
        var uid = (string)first.Pod("a")!["metadata"]!["uid"]!;
        File.WriteAllText($"{data}/pods/{uid}/volumes/data/ready", "");
        await first.UntilAsync("a", now => Condition(now, "Ready") == "True", "ready");
        await first.Host.DisposeAsync();

        await using var second = await StartAsync(api, data);
        api.DeletePod("a", 30);
        await UntilAsync(() => second.Pod("a") is null, () => second.Dump("a"));
        Assert.Equal("", string.Join(' ', MountsBelow(data)));
    }

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task By_default_a_command_runs_in_its_image_and_an_adopted_host_process_does_from_its_next_start()
    {
        const string Where = "test -e /only-here && echo image || echo machine";
        var data = Directory.CreateTempSubdirectory("agent-").FullName;
        var api = new InMemory.TestApi();
        var first = new TestAgent(api, data);
        await first.Host.StartAsync(default);
        var end = $"{first.Shared}/end";
        api.AddPod("old", Sh($"{Where}; until rm {end} 2>/dev/null; do sleep 0.05; done; exit 1", "OnFailure",
            main => main["image"] = _image));
        await first.UntilAsync("old", "Running");
        await first.Host.DisposeAsync();

        await using var agent = new TestAgent(api, data, options => options with { Runtime = AgentRuntime.Images });
        await agent.Host.StartAsync(default);
        api.AddPod("new", Sh(Where, container: main => main["image"] = _image));
        api.AddPod("absent", Sh(Where, container: main => main["image"] = $"{_image}0"));
        await agent.UntilAsync("new", "Succeeded");
        Assert.Equal("image\n", agent.Log("new"));
        var absent = await agent.UntilAsync("absent", status =>
            (string?)State(status)["waiting"]?["reason"] is "ErrImagePull" or "ImagePullBackOff", "refused");
        Assert.Contains("controlplane.dev/runtime: process", (string?)State(absent)["waiting"]!["message"]);

        Assert.Equal(0, (int)agent.Pod("old")!["status"]!["containerStatuses"]![0]!["restartCount"]!);
        File.WriteAllText(end, "");
        await agent.UntilAsync("old", status => State(status)["running"] is not null
            && (int?)status["containerStatuses"]![0]!["restartCount"] == 1 && agent.Log("old", 1) != "", "restarted");
        Assert.Equal("image\n", agent.Log("old", 1));
    }

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task An_exec_has_a_terminal_and_the_files_and_user_of_its_container()
    {
        using var streams = new FakeStreams();
        await using var agent = new TestAgent(
            change: options => streams.Attach(options) with { Runtime = AgentRuntime.Images });
        await agent.Host.StartAsync(default);
        agent.Api.AddPod("a", ImagePod("while :; do sleep 1; done", main =>
        {
            main["securityContext"] = new JsonObject { ["runAsUser"] = 101 };
            main["resources"] = new JsonObject { ["limits"] = new JsonObject { ["memory"] = "64Mi" } };
        }));
        await agent.UntilAsync("a", "Running");
        using var stream = await streams.NextAsync();
        await FakeStreams.ReceiveAsync(stream);
        var (session, rejection) = await streams.OpenSessionAsync(stream, new()
        {
            Namespace = "default",
            Pod = "a",
            PodUid = (string)agent.Pod("a")!["metadata"]!["uid"]!,
            Container = "main",
            Command = ["sh"],
            HasInput = true,
            HasTerminal = true,
        });
        Assert.Null(rejection);
        const string asked = "ls /; id -u; echo x > /dev/tty; exit $((3 + 4))\n";
        await FakeStreams.SendAsync(session, PodSession.Input, asked);
        var texts = await FakeStreams.ReadSessionAsync(session, "ExitCode");
        session.Dispose();
        Assert.Contains("only-here", texts[PodSession.Output]);
        Assert.Contains("\r\n101\r\n", texts[PodSession.Output]);
        Assert.Contains("exit status 7", texts[PodSession.Status]);
        Assert.DoesNotContain("can't", texts[PodSession.Output]);
    }

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task A_hundred_pods_leak_no_resources()
    {
        const int count = 100, firstPort = 8_100;
        var data = Directory.CreateTempSubdirectory("agent-").FullName;
        await using var agent = await StartAsync(data: data);
        for (var i = 0; i < count; i++)
        {
            agent.Api.AddPod($"p{i}", ImagePod($"echo {i} > /written; cat /written; sleep 1000", main =>
            {
                main["resources"] =
                    Given.Parse("{'limits':{'memory':'64Mi','cpu':'1'},'requests':{'memory':'1Mi','cpu':'1m'}}");
                main["ports"] = new JsonArray(Given.Parse($"{{'containerPort':80,'hostPort':{firstPort + i}}}"));
            }));
        }

        for (var i = 0; i < count; i++) await agent.UntilAsync($"p{i}", "Running");
        Assert.Equal(count, ProcessesOf(data).Count());
        var links = Enumerable.Range(0, count)
            .Select(i => PodNetworks.LinkOf($"{data}/pods/{agent.Pod($"p{i}")!["metadata"]!["uid"]}/network")).ToList();
        Assert.All(links, link => Assert.NotEqual(0, NetworkSyscalls.FindLink(link)));
        using var kernel = NetlinkSocket.ForNetfilter();
        var table = NftablesRules.TableOf(data);
        int RuleCount() => Enumerable.Range(firstPort, count)
            .Sum(port => NftablesQueries.Rules(kernel, table, $"to-machine-6-{port}").Count);
        Assert.Equal(count, RuleCount());
        var uids = Enumerable.Range(0, count).Select(i => $"{agent.Pod($"p{i}")!["metadata"]!["uid"]}").ToList();
        var spaces = uids.Select(uid => ContainerRun.ReadPid($"{data}/pods/{uid}/logs/main/0"))
            .SelectMany(pid => ((string[])["net", "pid", "ipc", "uts"]).Select(kind => $"/proc/{pid}/ns/{kind}"))
            .Select(link => new FileInfo(link).LinkTarget!).ToHashSet();
        Assert.Equal(4 * count, spaces.Count);
        var cgroups = uids.ConvertAll(uid => RunCgroups.Of($"{data}/pods/{uid}/logs/main/0"));
        Assert.All(cgroups, cgroup => Assert.True(cgroup.Exists));

        for (var i = 0; i < count; i++) agent.Api.DeletePod($"p{i}", 0);
        await UntilAsync(() => !Directory.EnumerateDirectories($"{data}/pods").Any() && !ProcessesOf(data).Any(),
            () => string.Join('\n', Directory.EnumerateDirectories($"{data}/pods").Concat(ProcessesOf(data))));
        Assert.Empty(MountsBelow(data));
        Assert.All(links, link => Assert.Equal(0, NetworkSyscalls.FindLink(link)));
        Assert.All(cgroups, cgroup => Assert.False(cgroup.Exists));
        Assert.Equal(0, RuleCount());

        // A container process, or a thread or descriptor of the agent, would keep the namespaces alive.
        await UntilAsync(() => !HeldNamespaces().Any(spaces.Contains),
            () => string.Join(' ', HeldNamespaces().Where(spaces.Contains)));
        Assert.Single(new LocalImages(data, TimeProvider.System).Prune());
        Assert.Empty(Directory.EnumerateDirectories($"{data}/images/layers"));
        await agent.Host.StopAsync(killPods: true, CancellationToken.None);
        Assert.DoesNotContain(table, NftablesQueries.Tables(kernel));
    }

    /// <summary>
    /// Returns the namespaces of all processes and of this process's threads and descriptors, such as
    /// <c>net:[4026531840]</c>.
    /// </summary>
    private static IEnumerable<string> HeldNamespaces()
    {
        static string[] Targets(string directory)
        {
            try
            {
                return [.. new DirectoryInfo(directory).EnumerateFileSystemInfos().Select(
                    link => link.LinkTarget ?? "")];
            }
            catch (Exception gone) when (gone is IOException or UnauthorizedAccessException)
            {
                // The process has exited.
                return [];
            }
        }

        return Directory.GetDirectories("/proc").Concat(Directory.GetDirectories("/proc/self/task"))
            .Select(process => $"{process}/ns").Append("/proc/self/fd").SelectMany(Targets);
    }

    /// <summary>Finds an agent's shims by their command lines.</summary>
    private static IEnumerable<string> ProcessesOf(string data)
    {
        foreach (var process in Directory.EnumerateDirectories("/proc").Where(name => char.IsAsciiDigit(name[6])))
        {
            string line;
            try
            {
                line = File.ReadAllText($"{process}/cmdline");
            }
            catch (IOException)
            {
                // The process has exited.
                continue;
            }

            if (line.StartsWith("controlplane-container", StringComparison.Ordinal) && line.Contains(data))
            {
                yield return line;
            }
        }
    }

    private static JsonObject Mount(string name) => new() { ["name"] = name, ["mountPath"] = $"/{name}" };

    private static IEnumerable<string> MountsBelow(string directory) =>
        File.ReadLines("/proc/self/mounts").Where(line => line.Contains(directory, StringComparison.Ordinal));

    private static async Task<TestAgent> StartAsync(InMemory.TestApi? api = null, string? data = null)
    {
        var agent = new TestAgent(api, data, options => options with { Runtime = AgentRuntime.Images });
        await agent.Host.StartAsync(default);
        return agent;
    }

    private string ManifestDigest() => _registry.DigestOf("team/shell:1");

    private JsonObject ImagePod(
        string? script = null, Action<JsonObject>? container = null, Action<JsonObject>? spec = null) =>
        Sh("", container: main =>
        {
            main.Remove("command");
            if (script is not null) main["args"] = new JsonArray(script);
            main["image"] = _image;
            container?.Invoke(main);
        }, spec: spec);
}
