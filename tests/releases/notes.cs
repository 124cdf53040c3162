#:package ControlPlane.Plugin@0.1.0
// Earlier releases run it on .NET 10. To read its kinds, they run it on the .NET of the host.
#:property TargetFramework=net10.0
#:property RollForward=Major
#:property PublishAot=false
#:property NuGetAudit=false

// A plug-in that every release with plug-ins can build. The upgrade test runs each release's build of it.
return await Plugin.RunAsync(args);

[Resource("release.test/v1", "notes")]
public sealed record Note : Custom<Note, NoteSpec, NoteStatus>;

public sealed record NoteSpec(string Text);

public sealed record NoteStatus(bool Ready);

public sealed class Notes : IReconciler<Note>
{
    public static Interest Interest => Interest.In<Note>().AndOwned<ConfigMap>();

    public Plan Reconcile(Note note, World world) =>
        new Plan().Own(note, new ConfigMap { Data = new Dictionary<string, string> { ["text"] = note.Spec.Text } });
}
