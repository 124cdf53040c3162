using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Http;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Identities;

/// <summary>Serves TokenReview, with which other servers delegate authentication. Nothing is stored.</summary>
internal sealed class TokenReviewEndpoint(Authenticator authenticator, VirtualObjects objects)
{
    public static bool Serves(RequestTarget target, string verb) => verb == "create"
        && target is { Name: null, Resource: { Plural: "tokenreviews", Group: "authentication.k8s.io" } };

    public Task ServeAsync(HttpContext http, RequestTarget target) =>
        objects.CreateAsync(http, target.Resource, target.Resource.Kind, async review =>
        {
            review["metadata"] = new JsonObject();
            review["status"] = await ReviewAsync(review.Object("spec"), http.RequestAborted);
        });

    private async Task<JsonObject> ReviewAsync(JsonObject? spec, CancellationToken cancellationToken)
    {
        if (spec.Text("token") is not { Length: > 0 } token)
        {
            throw ApiErrors.BadRequest("token is required for TokenReview in authentication");
        }

        VerifiedToken verified;
        try
        {
            verified = await authenticator.VerifyAsync(token.AsMemory(), cancellationToken);
        }
        catch (ApiException rejection) when (rejection.Status.Code == StatusCodes.Status401Unauthorized)
        {
            return Rejected(rejection.Message == rejection.Status.Reason ? null : rejection.Message);
        }

        var wanted = spec.Texts("audiences") is { Count: > 0 } given ? given : [ServiceAccountTokens.Issuer];
        var audiences = wanted.Intersect(verified.Audiences).ToList();
        if (audiences.Count == 0)
        {
            return Rejected($"token audiences {Fields.Show(ArrayOf(verified.Audiences))} is invalid for the target"
                + $" audiences {Fields.Show(ArrayOf(wanted))}");
        }

        var caller = verified.Caller;
        var user = new JsonObject { ["username"] = caller.Name, ["groups"] = ArrayOf(caller.Groups) };
        if (caller.Uid.Length > 0) user["uid"] = caller.Uid;
        foreach (var (key, values) in caller.Extra) user.ObjectOrNew("extra")[key] = ArrayOf(values);
        return new() { ["authenticated"] = true, ["user"] = user, ["audiences"] = ArrayOf(audiences) };
    }

    private static JsonObject Rejected(string? reason) => new()
    {
        ["user"] = new JsonObject(),
        ["error"] = reason is null ? "invalid bearer token" : $"[invalid bearer token, {reason}]",
    };

    private static JsonArray ArrayOf(IEnumerable<string> values) => new([.. values.Select(value => (JsonNode)value)]);
}
