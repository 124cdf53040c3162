#:package ControlPlane.Plugin@0
#:property PublishAot=false
#:property NuGetAudit=false

using System.Net.Http.Json;

return await Plugin.RunAsync(args);

// Someone else installs the CRD (database-crd.yaml), so the records declare only the fields that are used here.
[Resource("db.example.org/v1", "databases", IsExternal = true)]
public sealed record Database : Custom<Database, DatabaseSpec, DatabaseStatus>;

public sealed record DatabaseSpec(int SizeGb);

public sealed record DatabaseStatus(IReadOnlyList<DatabaseCondition>? Conditions);

public sealed record DatabaseCondition(string Type, string Status);

// Orders each database from the service at $DATABASE_SERVICE, and stores its connection string in a Secret.
public sealed class Databases : IReconciler<Database>, IFinalizer<Database>, IAdmissionValidator<Database>
{
    private static readonly HttpClient Http = new();

    public static Interest Interest => Interest.For<Database>().Owns<Secret>();

    public IEnumerable<string> Validate(Database database, Database? old)
    {
        if (database.Spec.SizeGb < old?.Spec.SizeGb) yield return $"spec.sizeGb: cannot shrink below {old.Spec.SizeGb}";
    }

    public Plan Reconcile(Database database, World world)
    {
        // The call runs once per size. Its result is stored, encrypted, with the object.
        var size = $"{database.Spec.SizeGb}";
        var plan = new Plan().Call("order", size, (key, token) => SendAsync(HttpMethod.Put, database, key, token));
        var uri = world.CallResult("order", size);
        if (uri is not null)
        {
            plan.Own(database, Manifest.Of<Secret>($$"""
                stringData:
                  uri: {{uri}}
                """));
        }

        var others = database.Status?.Conditions?.Where(condition => condition.Type != "Ready") ?? [];
        var ready = new DatabaseCondition("Ready", uri is null ? "False" : "True");
        return plan.SetStatus(database, database with { Status = new([ready, .. others]) });
    }

    // The object stays until this call has succeeded. The garbage collector deletes the Secret.
    public Plan Finalize(Database database, World world) =>
        new Plan().Call("drop", "", (key, token) => SendAsync(HttpMethod.Delete, database, key, token));

    // The UID names the database, so that Finalize finds it even if the result of the order was never stored.
    private static async Task<string> SendAsync(
        HttpMethod method, Database database, string idempotencyKey, CancellationToken token)
    {
        var service = Environment.GetEnvironmentVariable("DATABASE_SERVICE")
            ?? throw new InvalidOperationException("set DATABASE_SERVICE to the URL of the database service");
        using var request = new HttpRequestMessage(method, $"{service}/databases/{database.Metadata.Uid}");
        request.Headers.Add("Idempotency-Key", idempotencyKey);
        if (method == HttpMethod.Put) request.Content = JsonContent.Create(database.Spec);
        using var response = await Http.SendAsync(request, token);
        if (method == HttpMethod.Delete && response.StatusCode == System.Net.HttpStatusCode.NotFound) return "absent";
        return await response.EnsureSuccessStatusCode().Content.ReadAsStringAsync(token);
    }
}
