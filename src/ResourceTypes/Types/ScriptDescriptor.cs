namespace Membership.ResourceTypes;

/// <summary>A service that an init script controls.</summary>
internal sealed class ScriptDescriptor() : ResourceDescriptor<ScriptSettings>("script")
{
    public override bool CanProbe => true;

    public override bool CanAdopt => true;

    public override string AddLocalFacts(string settings, LocalFacts facts) =>
        Change(settings, each => each with { Environment = facts.AddNamesTo(each.Environment) });
}
