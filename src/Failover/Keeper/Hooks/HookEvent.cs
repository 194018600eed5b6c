namespace Membership.Keeper.Hooks;

/// <summary>The events for which a hook can have a command.</summary>
internal enum HookEvent
{
    Started,
    Stopped,
    Faulted,
}
