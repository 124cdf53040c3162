using System.Diagnostics;
using System.Globalization;
using System.Text.Json.Nodes;
using ControlPlane.Harness;

namespace ControlPlane.Benchmarks.Clusters;

/// <summary>Finds the ingress proxy of a cluster whose only node is this host.</summary>
internal static class ProxyProcess
{
    /// <summary>Waits until the proxy has published its address.</summary>
    public static async Task<Process> FindAsync(ApiConnection connection)
    {
        await UntilListedAsync(connection, "/apis/networking.k8s.io/v1/ingresses", 1,
            ingress => ingress.Count("status", "loadBalancer", "ingress") > 0);
        var pods = await UntilListedAsync(connection, "/api/v1/namespaces/kube-system/pods", 1, _ => true);
        var uid = pods[0].Text("metadata", "uid");
        var directory = Directory.EnumerateDirectories("/proc").Single(process => IsProxy(process, uid));
        return Process.GetProcessById(int.Parse(Path.GetFileName(directory), CultureInfo.InvariantCulture));
    }

    /// <summary>Waits until exactly this many objects of a list are ready, and returns them.</summary>
    public static Task<List<JsonObject>> UntilListedAsync(
        ApiConnection connection, string path, int count, Func<JsonObject, bool> isReady)
    {
        return Eventually.BecomesAsync(ListAsync, ready => ready.Count == count);

        async Task<List<JsonObject>> ListAsync()
        {
            using var list = await connection.GetAsync(path, CancellationToken.None);
            return [.. JsonNode.Parse(list.RootElement.GetRawText()).Items("items").Where(isReady)];
        }
    }

    private static bool IsProxy(string directory, string podUid)
    {
        try
        {
            return File.ReadAllText($"{directory}/cmdline").Split('\0') is [_, "ingress-proxy", ""]
                && File.ReadAllText($"{directory}/environ").Contains(podUid);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // It is not a process, has exited, or belongs to another user.
            return false;
        }
    }
}
