using ControlPlane.Harness;
using ControlPlane.Nemesis;
using ControlPlane.Nemesis.DotNext;
using ControlPlane.Nemesis.Targets;

// The run starts this program again for the members of `--against replica` and `--against dotnext`.
return await Arguments.RunAsync(async () => args switch
{
    ["anchor-member", .. var words] => await AnchorMember.RunAsync(words),
    ["served-member", .. var words] => await ServedMember.RunAsync(words),
    _ => await NemesisCommand.RunAsync(args),
});
