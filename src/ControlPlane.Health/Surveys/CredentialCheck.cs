namespace ControlPlane.Health.Surveys;

/// <summary>Names the CI credentials that are tokens of a shared ServiceAccount (ADR 215).</summary>
internal static class CredentialCheck
{
    public static Task<IEnumerable<Finding>> RunAsync(IResourceClient client, CancellationToken cancellationToken) =>
        ObjectReads.RunAsync<IEnumerable<Finding>>(stop => FindAsync(client, stop),
            error => [ObjectReads.NotChecked(error).ToFinding(DoctorCheck.Certificates)], cancellationToken);

    // A binding counts even without its account, which anyone with "edit" can create again.
    private static async Task<IEnumerable<Finding>> FindAsync(IResourceClient client, CancellationToken stop)
    {
        var bindings = await CredentialRules.ListCiBindingsAsync(client, stop);
        return
            from binding in bindings
            from subject in binding.ToDocument().Items("subjects")
            where subject.Text("kind") == "ServiceAccount"
            select new Finding(DoctorCheck.Certificates, IsError: false,
                $"the CI credential {subject.Text("namespace")}/{subject.Text("name")} can renew its access to "
                    + $"{binding.Namespace} without limit",
                "replace it with `controlplane app credential`, then run: "
                    + $"controlplane delete rolebinding {binding.Name} -n {binding.Namespace}");
    }
}
