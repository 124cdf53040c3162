using System.Text;
using System.Text.Json.Nodes;

namespace ControlPlane.Tests.Importing;

internal static class ImportedValues
{
    /// <summary>Returns a container's variables, whose values must all be in the imported Secrets.</summary>
    public static IEnumerable<(string Name, string Value)> Of(JsonObject container, List<JsonObject> manifests) =>
        from variable in container.Items("env")
        let reference = variable.Object("valueFrom", "secretKeyRef")
        let secret = manifests.Single(one =>
            one.Text("kind") == "Secret" && one.Text("metadata", "name") == reference.Text("name"))
        select (variable.Text("name"), Decode(secret.Text("data", reference.Text("key"))));

    public static IEnumerable<string> LinesOf(JsonObject container, List<JsonObject> manifests) =>
        Of(container, manifests).Select(variable => $"{variable.Name}={variable.Value}");

    public static string Decode(string base64) => Encoding.UTF8.GetString(Convert.FromBase64String(base64));
}
