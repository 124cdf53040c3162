using System.Collections.Immutable;
using System.Diagnostics;
using System.Text.RegularExpressions;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Runtimes.Containers;
using ControlPlane.Agent.Runtimes.Processes;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Tests.Agent.Runtimes;

public sealed class ContainerStartTests
{
    private const string Users = "root:x:0:0:root:/root:/bin/sh\nweb:x:101:102:web:/var/www:/bin/false\n";
    private const string Groups = "root:x:0:\nweb:x:102:\nlogs:x:9:web,other\n";

    [Theory]
    [InlineData("", 0, 0, "", "/root")]
    [InlineData("web", 101, 102, "9", "/var/www")]
    [InlineData("101", 101, 102, "9", "/var/www")]
    [InlineData("web:logs", 101, 9, "", "/var/www")]
    [InlineData("web:7", 101, 7, "9", "/var/www")]
    [InlineData("4000", 4000, 0, "", "/")]
    [InlineData("4000:5", 4000, 5, "", "/")]
    public void A_user_is_found_in_the_files_of_its_image(string name, uint user, uint group, string others, string home)
    {
        var found = ContainerUser.Resolve(name, null, Users, Groups);
        Assert.Equal((user, group, others, home), (found.User, found.Group, string.Join(',', found.Groups), found.Home));
    }

    [Theory]
    [InlineData("nginx", "unable to find user nginx: no matching entries in passwd file")]
    [InlineData("web:nginx", "unable to find group nginx: no matching entries in group file")]
    public void An_unknown_name_is_rejected(string name, string message) => Assert.Equal(message,
        Assert.Throws<FormatException>(() => ContainerUser.Resolve(name, null, Users, Groups)).Message);

    [Theory]
    [InlineData(null, null)]
    [InlineData("37", 37)]
    [InlineData("SIGABRT", 6)]
    [InlineData("pwr", 30)]
    [InlineData("SIGSYS", 31)]
    [InlineData("RTMAX-1", 63)]
    [InlineData("SIGRTMIN+31", null)]
    [InlineData("0", null)]
    [InlineData("SIGQUIT", 3)]
    [InlineData("9", 9)]
    [InlineData("SIGRTMIN+3", 37)]
    [InlineData("nonsense", null)]
    public void The_stop_signal_of_an_image_is_parsed(string? name, int? number) =>
        Assert.Equal(number, Signals.Parse(name));

    [Theory]
    [InlineData(true, null, "", null, true)]
    [InlineData(true, null, "sh", null, true)]
    [InlineData(true, null, "sh", "process", false)]
    [InlineData(true, "no root", "", null, true)]
    [InlineData(true, "no root", "sh", null, true)]
    [InlineData(true, "no root", "sh", "process", false)]
    [InlineData(false, null, "", null, false)]
    [InlineData(false, null, "", "images", true)]
    public void A_pod_starts_on_the_host_only_if_its_annotation_or_the_agent_default_asks_for_that(
        bool defaultsToImages, string? missing, string command, string? annotation, bool runs)
    {
        var pod = new Pod
        {
            Metadata = new()
            {
                Annotations = annotation is null ? null
                    : ImmutableDictionary<string, string>.Empty.Add(RuntimeChoice.Annotation, annotation),
            },
            Spec = new() { Containers = [new() { Image = "a", Command = command.Length == 0 ? [] : [command] }] },
        };
        var choice = new RuntimeChoice(defaultsToImages, new(() => missing));
        Assert.Equal(runs, choice.StartsImages(pod));
        choice.Adopt(pod, ranImages: false);
        Assert.Equal(runs, choice.StartsImages(pod));
    }

    [Theory]
    [InlineData("x86_64")]
    [InlineData("aarch64")]
    public void The_interpreter_code_matches_its_assembly_listing(string name)
    {
        var processor = name == CpuArchitecture.X64.Name ? CpuArchitecture.X64 : CpuArchitecture.Arm64;
        var tools = $"/usr/bin/{name}-linux-gnu-";
        Assert.SkipUnless(File.Exists($"{tools}as"), $"the assembler for {name} is missing (binutils)");
        var directory = Directory.CreateTempSubdirectory("start-").FullName;
        File.WriteAllText($"{directory}/start.s", processor.Listing);
        Run($"{tools}as", "-o", $"{directory}/start.o", $"{directory}/start.s");
        Run($"{tools}objcopy", "-O", "binary", "-j", ".text", $"{directory}/start.o", $"{directory}/start");
        var assembled = Convert.ToHexStringLower(File.ReadAllBytes($"{directory}/start"));
        Directory.Delete(directory, recursive: true);
        Assert.Equal(assembled, processor.Code);
    }

    [Theory]
    [InlineData("x86_64-linux-gnu/asm/unistd_64.h", false)]
    [InlineData("asm-generic/unistd.h", true)]
    public void System_calls_have_the_numbers_of_the_kernel(string header, bool isArm64)
    {
        Assert.SkipUnless(File.Exists($"/usr/include/{header}"), $"{header} is missing (linux-libc-dev)");
        var text = File.ReadAllText($"/usr/include/{header}");
        var calls = typeof(SystemCall).GetFields().Select(field => (SystemCall)field.GetValue(null)!).ToList();
        Assert.NotEmpty(calls);
        Assert.All(calls, call => Assert.Equal(
            Regex.Match(text, $@"#define __NR(?:3264)?_{call.Name}\s+(\d+)").Groups[1].Value,
            $"{(isArm64 ? call.OnArm64 : call.OnX64)}"));
    }

    private static void Run(string program, params string[] arguments)
    {
        using var child = Process.Start(program, arguments);
        child.WaitForExit();
        Assert.Equal(0, child.ExitCode);
    }
}
