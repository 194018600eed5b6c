using Membership.Exploration.Hosts.Steering;
using Membership.Explorer;

namespace Membership.Exploration.Hosts.Suites;

/// <summary>
/// Canary suites whose deliberate bugs go unnoticed unless the <see cref="DeterministicRuntime"/> checks the outcome of every actor.
/// </summary>
internal static class HostCanarySuites
{
    /// <summary>Cancels the main actor before it has checked anything.</summary>
    public static void Cancelled(IExploration exploration) => DeterministicRuntime.Run(exploration, static async _ =>
    {
        await Task.Yield();
        throw new TaskCanceledException("deliberate, unrequested cancellation");
    });

    /// <summary>Throws from an actor that is never awaited.</summary>
    public static void Unobserved(IExploration exploration) => DeterministicRuntime.Run(exploration, static async world =>
    {
        _ = world.StartActor("forgotten", static async () =>
        {
            await Task.Yield();
            throw new InvalidOperationException("deliberate exception in an actor that is never awaited");
        });
        await Task.Yield();
    });
}
