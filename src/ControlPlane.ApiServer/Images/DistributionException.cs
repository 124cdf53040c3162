using System.Text.Json.Nodes;

namespace ControlPlane.ApiServer.Images;

/// <summary>An error response of the OCI distribution protocol.</summary>
/// <param name="code">An error code of the specification, such as <c>BLOB_UNKNOWN</c>.</param>
internal sealed class DistributionException(int status, string code, string message) : Exception(message)
{
    public int Status => status;

    public static DistributionException Of(ApiStatus rejection) => new(rejection.Code, rejection.Code switch
    {
        401 => "UNAUTHORIZED",
        429 => "TOOMANYREQUESTS",
        >= 500 => "UNAVAILABLE",
        _ => "DENIED",
    }, rejection.Message);

    public JsonObject ToDocument() =>
        new() { ["errors"] = new JsonArray(new JsonObject { ["code"] = code, ["message"] = Message }) };
}
