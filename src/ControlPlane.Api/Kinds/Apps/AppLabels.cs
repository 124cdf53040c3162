using System.ComponentModel;

namespace ControlPlane.Api.Kinds.Apps;

/// <summary>The labels of the objects that <c>controlplane deploy</c> creates.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public static class AppLabels
{
    /// <summary>The app's name.</summary>
    public const string App = "controlplane.dev/app";

    /// <summary>The name of a process in the Procfile.</summary>
    public const string Process = "controlplane.dev/process";

    /// <summary>On a ConfigMap, the number of the release that it stores.</summary>
    public const string Release = "controlplane.dev/release";

    /// <summary>On the Lease <c>APP.release</c>, under which the previous release's client changes an app.</summary>
    internal const string Lock = "controlplane.dev/release-lock";

    /// <summary>On a database's StatefulSet, pod, claim and other objects: <c>postgres</c> or <c>redis</c>.</summary>
    internal const string Database = "controlplane.dev/database";

    /// <summary>On a database's StatefulSet and claim, the major version that wrote the data.</summary>
    internal const string DatabaseVersion = "controlplane.dev/database-version";

    /// <summary>On a CronJob and its Jobs and pods, the name of the schedule in <c>Appfile.yaml</c>.</summary>
    internal const string Schedule = "controlplane.dev/schedule";
}
