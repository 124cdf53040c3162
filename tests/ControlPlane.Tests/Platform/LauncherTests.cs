using System.ComponentModel;
using System.Diagnostics;
using ControlPlane.Harness;
using Microsoft.Win32.SafeHandles;

namespace ControlPlane.Tests.Platform;

public sealed class LauncherTests : IDisposable
{
    private static readonly string[] Tools =
    [
        "git", "dotnet", "xz", "bzip2", "buildah", "podman", "docker", "xdg-open", "open", "systemctl", "nft", "stty",
        "iptables-nft-save", "mount", "unshare", "wg", "keepalived", "apparmor_parser", "sh", "env", "login",
    ];

    private readonly Scratch _scratch = new();

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    public void Dispose() => _scratch.Dispose();

    [Theory]
    [InlineData("git", "deploy --dry-run -o files")]
    [InlineData("git", "app remote --app shop")]
    [InlineData("dotnet", "plugin unpack")]
    [InlineData("xz", "image load image.xz --data data")]
    [InlineData("bzip2", "image load image.bz2 --data data")]
    [InlineData("login", "get pods --context exec")]
    public async Task A_command_runs_the_installed_tool_and_none_in_the_working_directory(string tool, string command)
    {
        foreach (var name in Tools)
        {
            WriteScript($"project/{name}", $"echo {name} >>'{_scratch["planted"]}'");
            WriteScript($"project/bin/{name}", $"echo {name} >>'{_scratch["planted"]}'");
        }

        // The tool looks up another, which it must not find in the project either.
        WriteScript($"installed/{tool}", $"echo {tool} >'{_scratch["ran"]}'; stty; exit 1");
        File.WriteAllBytes(_scratch["project/image.xz"], [0xfd, .. "7zXZ\0"u8, .. new byte[1024]]);
        File.WriteAllBytes(_scratch["project/image.bz2"], [.. "BZh91A"u8, .. new byte[1024]]);
        File.WriteAllText(_scratch["kubeconfig"], """
            current-context: plain
            clusters: [{name: a, cluster: {server: "https://127.0.0.1:PORT"}}]
            contexts:
            - {name: plain, context: {cluster: a, user: plain}}
            - {name: exec, context: {cluster: a, user: exec}}
            users:
            - {name: plain, user: {token: a}}
            - name: exec
              user: {exec: {apiVersion: client.authentication.k8s.io/v1, command: login, interactiveMode: Never}}
            """.Replace("PORT", $"{Scratch.FreePorts(1)[0]}"));
        var environment = new Dictionary<string, string>
        {
            ["PATH"] = $".::bin:{_scratch["installed"]}",
            ["KUBECONFIG"] = _scratch["kubeconfig"],
            ["HOME"] = _scratch.DirectoryPath,
        };

        var result = await BinaryProcess.RunAsync(
            BinaryProcess.BinaryPath, _scratch["project"], environment, command.Split(' '));

        Assert.False(File.Exists(_scratch["planted"]), result.ToString());
        Assert.True(File.Exists(_scratch["ran"]), result.ToString());
    }

    [Fact]
    public void The_build_rejects_every_other_way_to_start_a_program()
    {
        var banned = Repository.Read("src/BannedSymbols.txt");
        var starters = typeof(Process).GetMethods().Concat(typeof(SafeProcessHandle).GetMethods())
            .Where(method => method.Name.StartsWith("Start") || method.Name.StartsWith("Run")).ToList();
        Assert.NotEmpty(starters);
        Assert.All(starters, method =>
        {
            var parameters = string.Join(',', method.GetParameters().Select(parameter => parameter.ParameterType));
            var list = parameters.Length == 0 ? "" : $"({parameters.Replace("`1[", "{").Replace(']', '}')})";
            Assert.Contains($"M:{method.DeclaringType}.{method.Name}{list};", banned);
        });
    }

    [Fact]
    public void The_search_skips_what_cannot_be_executed()
    {
        Directory.CreateDirectory(_scratch["directory/tool"]);
        Directory.CreateDirectory(_scratch["link"]);
        File.CreateSymbolicLink(_scratch["link/tool"], "missing");
        File.WriteAllText(_scratch["tool"], "");
        WriteScript("bin/tool", "");
        string[] directories = [_scratch["directory"], _scratch["link"], _scratch.DirectoryPath, _scratch["bin"]];

        Assert.Equal(_scratch["bin/tool"], Launcher.Find("tool", directories));
        Assert.Null(Launcher.Find("bin/tool", directories));
        Assert.Throws<Win32Exception>(() => Launcher.Start(new ProcessStartInfo("no-such-tool")));
    }

    [Fact]
    public async Task Both_streams_are_captured_beyond_a_pipes_capacity()
    {
        const string Script = "head -c 200000 /dev/zero >&2; head -c 100000 /dev/zero; exit 3";
        ProgramResult[] results =
        [
            Launcher.Run(new ProcessStartInfo("sh", ["-c", Script])),
            await Launcher.RunAsync(new ProcessStartInfo("sh", ["-c", Script]), Stop),
        ];
        Assert.All(results, result =>
            Assert.Equal((3, 100_000, 200_000), (result.ExitCode, result.Output.Length, result.Error.Length)));
    }

    [Fact]
    public async Task Canceling_kills_the_programs_children()
    {
        using var cancel = CancellationTokenSource.CreateLinkedTokenSource(Stop);
        var start = new ProcessStartInfo("sh", ["-c", "sleep 600 & echo $! >new; mv new pid; wait"])
        {
            WorkingDirectory = _scratch.DirectoryPath,
        };
        var running = Launcher.RunAsync(start, cancel.Token);
        await Eventually.UntilAsync(() => File.Exists(_scratch["pid"]), () => "the child has not started");
        using var child = Process.GetProcessById(int.Parse(File.ReadAllText(_scratch["pid"])));

        await cancel.CancelAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => running);
        await Eventually.UntilAsync(() => child.HasExited, () => "the child still runs");
    }

    private void WriteScript(string path, string script)
    {
        Directory.CreateDirectory(Path.GetDirectoryName(_scratch[path])!);
        File.WriteAllText(_scratch[path], $"#!/bin/sh\n{script}\n");
        File.SetUnixFileMode(_scratch[path], UnixFileMode.UserRead | UnixFileMode.UserExecute);
    }
}
