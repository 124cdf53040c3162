using System.Text.Json.Nodes;
using ControlPlane.Apps.Settings;

namespace ControlPlane.Apps.Versions;

/// <summary>Sets the delay before SIGTERM, in which an old <c>web</c> pod finishes its requests. Pure.</summary>
internal static class WebDrain
{
    private const long DefaultSeconds = 30;

    // Only until the proxies have seen that the pod is terminating. With a volume, its successor waits meanwhile.
    private const long ShortSeconds = 3;

    // Kubernetes' default grace period. The delay counts against it, so a longer one is added to it.
    private const long GraceSeconds = 30;
    private const string Grace = "terminationGracePeriodSeconds";

    public static void Set(JsonObject pod, JsonObject container, ProcessSettings settings) =>
        SetSeconds(pod, container, SecondsOf(settings));

    private static void SetSeconds(JsonObject pod, JsonObject container, long seconds)
    {
        var old = SecondsIn(container) ?? 0;
        var afterSignal = (pod.Number(Grace) ?? GraceSeconds) - AddedFor(old);
        var grace = (afterSignal > 0 ? afterSignal : GraceSeconds) + AddedFor(seconds);
        if (grace != (pod.Number(Grace) ?? GraceSeconds)) pod[Grace] = grace;
        var sleep = new JsonObject { ["seconds"] = seconds };
        container.ObjectOrNew("lifecycle")["preStop"] = new JsonObject { ["sleep"] = sleep };

        static long AddedFor(long delay) => delay > ShortSeconds ? delay : 0;
    }

    /// <summary>Keeps a user's hook, unless <c>drain</c> has changed.</summary>
    public static void Update(JsonObject pod, JsonObject container, ProcessSettings settings, ProcessSettings old)
    {
        var hasNewDefault = SecondsOf(settings) != SecondsOf(old) && SecondsIn(container) == SecondsOf(old);
        if (settings.DrainSeconds != old.DrainSeconds || hasNewDefault) Set(pod, container, settings);
    }

    /// <summary>Replaces the short delay of an earlier release, unless a user has chosen it.</summary>
    public static void Lengthen(JsonObject pod, JsonObject container, ProcessSettings settings)
    {
        if (settings.DrainSeconds is not null || settings.Volumes.Count > 0) return;
        if (SecondsIn(container) == ShortSeconds) SetSeconds(pod, container, DefaultSeconds);
    }

    private static long? SecondsIn(JsonObject container) =>
        container.Number("lifecycle", "preStop", "sleep", "seconds");

    private static long SecondsOf(ProcessSettings settings)
    {
        if (settings.Volumes.Count == 0) return settings.DrainSeconds ?? DefaultSeconds;
        return settings is { Replicas: > 1, DrainSeconds: { } chosen } ? chosen : ShortSeconds;
    }
}
