using System.CommandLine;

namespace ControlPlane.Cli;

/// <summary>An argument for which completion offers the cluster's objects.</summary>
internal interface IObjectArgument
{
    /// <summary>The resource's plural, or null if the user types the resource first.</summary>
    string? Resource { get; }
}

internal sealed class ObjectArgument<T>(string name, string? resource = null) : Argument<T>(name), IObjectArgument
{
    public string? Resource => resource;
}
