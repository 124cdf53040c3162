using System.Text.Json.Nodes;
using ControlPlane.Api.Resources;
using ControlPlane.ApiServer.Authentication;

namespace ControlPlane.ApiServer.Authorization;

/// <summary>Serves the reviews that have no namespace in their path.</summary>
internal sealed class SelfReviews(AccessReviews reviews)
{
    public bool Handles(ResourceDescriptor resource) => reviews.Handles(resource);

    public JsonObject Review(ResourceDescriptor resource, JsonObject review, Caller caller) =>
        reviews.Review(resource, null, review, caller);
}
