using ControlPlane.Harness;

namespace ControlPlane.Conformance.Differential;

/// <summary>
/// Finds the Kubernetes 1.34 and Helm binaries in <c>$KUBE_BIN</c> or on the PATH. conda-forge has them as
/// kubernetes-server, kubernetes-client and kubernetes-helm.
/// </summary>
internal static class KubernetesTools
{
    public static string? Find(string name) =>
        $"{Environment.GetEnvironmentVariable("KUBE_BIN")}:{Environment.GetEnvironmentVariable("PATH")}"
            .Split(':', StringSplitOptions.RemoveEmptyEntries)
            .Select(directory => Path.Combine(directory, name)).FirstOrDefault(File.Exists);

    /// <summary>Returns the path of a binary. Skips the test if it is missing.</summary>
    public static string Require(string name)
    {
        var path = Find(name);
        Assert.SkipWhen(path is null, $"{name} is not in $KUBE_BIN or on the PATH");
        return path;
    }

    /// <summary>Runs a binary against a cluster and asserts that it succeeds.</summary>
    /// <returns>Its standard output.</returns>
    public static async Task<string> RunAsync(
        string name, string kubeconfig, Scratch scratch, string[] arguments, string? input = null)
    {
        Dictionary<string, string> environment = new()
        {
            ["KUBECONFIG"] = kubeconfig,
            ["HOME"] = scratch.DirectoryPath
        };
        var result = await BinaryProcess.RunAsync(Require(name), scratch.DirectoryPath, environment, arguments, input);
        Assert.True(result.ExitCode == 0, $"{name} {string.Join(' ', arguments)}: {result}");
        return result.Output;
    }
}
