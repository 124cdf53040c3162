using ControlPlane.Conformance.Differential;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.OpenTofu;

/// <summary>Runs conda-forge's <c>opentofu</c> and <c>terraform-provider-kubernetes</c>, offline.</summary>
public sealed class OpenTofuTests : IDisposable
{
    private readonly Scratch _scratch = new();

    [SlowFact]
    public async Task The_plan_is_empty_after_an_apply_and_after_a_change()
    {
        var plugins = Path.GetFullPath("../../plugins", KubernetesTools.Require("tofu"));
        Assert.SkipUnless(Directory.Exists(plugins), $"terraform-provider-kubernetes is not installed in {plugins}");
        await File.WriteAllTextAsync(
            _scratch["tofurc"], $"provider_installation {{\n  filesystem_mirror {{ path = \"{plugins}\" }}\n}}\n");
        File.Copy(
            Path.Combine(Repository.Root, "tests/ControlPlane.Conformance/OpenTofu/main.tf"), _scratch["main.tf"]);
        var ports = Scratch.FreePorts(2);
        // Tracing annotates objects, even if no collector listens.
        Dictionary<string, string> tracing = new() { ["OTEL_EXPORTER_OTLP_ENDPOINT"] = $"http://127.0.0.1:{ports[0]}" };
        await using var cluster = BinaryProcess.Start(BinaryProcess.BinaryPath, _scratch.DirectoryPath, tracing,
            ("dev --runtime process --data data --kubeconfig kubeconfig --listen 127.0.0.1:0 --dashboard-listen"
                + " 127.0.0.1:0 --ingress-listen 127.0.0.1:0 --ingress-tls-listen 127.0.0.1:0").Split(' '));
        await cluster.WaitForLineAsync("Ready: ");

        await RunAsync("init");
        foreach (var revision in (int[])[1, 2])
        {
            // The provider waits for rollouts, completions and addresses, so the controllers have written by the plan.
            var variables = $"-var=revision={revision} -var=port={ports[1]}";
            await RunAsync($"apply -auto-approve {variables}");
            await RunAsync($"plan -detailed-exitcode {variables}");
        }
    }

    public void Dispose() => _scratch.Dispose();

    private async Task RunAsync(string command)
    {
        Dictionary<string, string> environment = new()
        {
            ["HOME"] = _scratch.DirectoryPath,
            ["TF_CLI_CONFIG_FILE"] = _scratch["tofurc"],
            ["CHECKPOINT_DISABLE"] = "1",
        };
        var result = await BinaryProcess.RunAsync(KubernetesTools.Require("tofu"), _scratch.DirectoryPath, environment,
            $"{command} -no-color -input=false".Split(' '));
        Assert.True(result.ExitCode == 0, $"tofu {command}: {result}");
    }
}
