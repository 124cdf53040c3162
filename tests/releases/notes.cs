#:package ControlPlane.Plugin@0.2.0
#:property PublishAot=false
#:property NuGetAudit=false

// A plug-in that this release and the previous one can build. The upgrade test runs each release's build of it.
return await Plugin.RunAsync(args);

[Resource("release.test/v1", "notes")]
public sealed record Note : Custom<Note, NoteSpec, NoteStatus>;

public sealed record NoteSpec(string Text);

public sealed record NoteStatus(bool Ready);

public sealed class Notes : IReconciler<Note>
{
    public static Interest Interest => Interest.For<Note>().Owns<ConfigMap>();

    public Plan Reconcile(Note note, World world) =>
        new Plan().Own(note, new ConfigMap { Data = new Dictionary<string, string> { ["text"] = note.Spec.Text } });
}
