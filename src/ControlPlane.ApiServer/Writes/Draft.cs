using System.Text.Json.Nodes;
using ControlPlane.Api.Resources;
using ControlPlane.Store;
using ControlPlane.Store.Commands;

namespace ControlPlane.ApiServer.Writes;

/// <summary>A document being written, with the context that <see cref="WriteSteps"/> need.</summary>
/// <param name="document">Modified by the steps.</param>
internal sealed class Draft(ResourceDescriptor resource, JsonObject document, WriteRequest request)
{
    public ResourceDescriptor Resource => resource;

    public JsonObject Document => document;

    public WriteRequest Request => request;

    /// <summary>The request's namespace, or null for a cluster-scoped kind.</summary>
    public string? Namespace { get; init; }

    /// <summary>The name in the request path, or null to use the document's.</summary>
    public string? Name { get; init; }

    /// <summary>The stored document, including its resourceVersion, or null on create.</summary>
    public JsonObject? Existing { get; init; }

    /// <summary>The subresource being written, or null for the object itself.</summary>
    public string? Subresource { get; init; }

    /// <summary>
    /// The patch that produced the document from <see cref="Existing"/>, or null if the whole document was sent.
    /// </summary>
    public JsonNode? Patch { get; init; }

    /// <summary>True for a status patch: the spec is omitted and the stored one is kept.</summary>
    public bool IsWithoutSpec { get; init; }

    /// <summary>The namespace that a new object was admitted to. Null for updates and cluster-scoped kinds.</summary>
    public Record? NamespaceRecord { get; set; }

    /// <summary>An additional comparison that must hold at commit, or null.</summary>
    public Compare? Condition { get; set; }
}
