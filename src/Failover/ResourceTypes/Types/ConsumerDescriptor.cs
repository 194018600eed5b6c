namespace Membership.ResourceTypes;

/// <summary>Work inside the user's own application, which is connected to the daemon.</summary>
internal sealed class ConsumerDescriptor() : ResourceDescriptor<ConsumerSettings>("consumer")
{
    public override bool RunsInClient => true;

    public override bool IsTiedToName => true;
}
