using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Apps.Settings;

namespace ControlPlane.Apps.Versions;

/// <summary>Sets the readiness probe and the startup request of a <c>web</c> process (ADR 170). Pure.</summary>
internal static class WebProbes
{
    // The short period makes a new pod ready quickly. These keep a slow moment from removing it.
    private const int TimeoutSeconds = 5, FailureThreshold = 10;

    /// <param name="old">The settings last applied. Unless their path differs, a user's probe stays.</param>
    /// <param name="host">Null if the app does not speak HTTP/1.1.</param>
    public static void Set(
        JsonObject annotations, JsonObject container, ProcessSettings settings, ProcessSettings old, string? host)
    {
        var path = settings.HealthPath;
        var request = host is null ? null : new StartupRequest(host.Replace("*", "www"), path ?? "/");
        if (path != old.HealthPath) container["readinessProbe"] = NewProbe(path);
        var probe = container.Object("readinessProbe");
        var isGenerated = probe is not null && IsGenerated(probe, path);
        if (isGenerated) Update(probe!, request);

        // A user's probe that does more than open the port already defines what healthy means.
        var hasOwnCheck = container["startupProbe"] is not null
            || (!isGenerated && probe is not null && probe["tcpSocket"] is null);
        if (request is null || hasOwnCheck || settings.IsCheckDisabled) annotations.Remove(StartupRequest.Annotation);
        else annotations[StartupRequest.Annotation] = request.ToString();
    }

    /// <summary>Call it after <see cref="Set"/>: only a process that gets the startup request is restarted.</summary>
    public static void SetRestart(JsonObject annotations)
    {
        var isChecked = annotations.ContainsKey(StartupRequest.Annotation);
        if (isChecked) annotations[StartupRequest.RestartAnnotation] ??= "true";
        else if (annotations.Text(StartupRequest.RestartAnnotation) == "true")
        {
            annotations.Remove(StartupRequest.RestartAnnotation);
        }
    }

    /// <param name="path">Null for a TCP probe.</param>
    public static JsonObject NewProbe(string? path)
    {
        var action = new JsonObject { ["port"] = StartupRequest.PortName };
        if (path is not null) action["path"] = path;
        return new() { [path is null ? "tcpSocket" : "httpGet"] = action, ["periodSeconds"] = 1 };
    }

    private static void Update(JsonObject probe, StartupRequest? request)
    {
        probe["timeoutSeconds"] = TimeoutSeconds;
        probe["failureThreshold"] = FailureThreshold;
        if (request is null || probe.Object("httpGet") is not { } action) return;
        foreach (var (name, value) in request.Headers)
        {
            ContainerEdits.SetItem(action, "httpHeaders", name, "value", value);
        }
    }

    // Recognizes our probe, and that of 0.3, which had Kubernetes' timeout and threshold and no headers.
    private static bool IsGenerated(JsonObject probe, string? path)
    {
        var action = probe.Object(path is null ? "tcpSocket" : "httpGet");
        if (action.Text("port") != StartupRequest.PortName || action.TextOrNull("path") != path) return false;
        if (probe.Number("periodSeconds") != 1) return false;
        return (probe.Number("timeoutSeconds") ?? 1, probe.Number("failureThreshold") ?? 3) switch
        {
            (1, 3) => action.Count("httpHeaders") == 0,
            (TimeoutSeconds, FailureThreshold) => true,
            _ => false,
        };
    }
}
