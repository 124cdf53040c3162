using System.ComponentModel;

namespace ControlPlane.Api.Kinds.Deployments;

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
}
