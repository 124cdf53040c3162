using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Resources;

namespace ControlPlane.Api.Rules;

/// <summary>Finds the StorageClass or IngressClass that is annotated as the default.</summary>
internal sealed class DefaultClass(ResourceDescriptor resource, string annotation)
{
    private readonly byte[] _mark = Encoding.UTF8.GetBytes($"\"{annotation}\":\"true\"");

    /// <summary>
    /// Returns the default class's name, or null. If there are several, the newest wins, as in Kubernetes.
    /// </summary>
    public string? FindName(Surroundings others) => others.Having(resource, _mark)
        .Where(IsDefault)
        .OrderByDescending(one => one.Text("metadata", "creationTimestamp"), StringComparer.Ordinal)
        .ThenBy(one => one.Text("metadata", "name"), StringComparer.Ordinal)
        .FirstOrDefault()?.Text("metadata", "name");

    /// <summary>Returns whether a class is annotated as the default.</summary>
    public bool IsDefault(JsonObject document) => document.Text("metadata", "annotations", annotation) == "true";
}
