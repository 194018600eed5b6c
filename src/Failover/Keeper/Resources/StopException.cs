namespace Membership.Keeper.Resources;

/// <summary>Why a failed stop does not justify fencing the node.</summary>
internal enum StopObstacle
{
    /// <summary>The resource may be active, but the keeper has neither started nor adopted it.</summary>
    Foreign,

    /// <summary>The stop action has succeeded, and a power cut would not change what the probe says against that.</summary>
    SurvivesFencing,
}

/// <summary>Thrown instead of a <see cref="ResourceException"/> for a failed stop that fencing would not help.</summary>
internal sealed class StopException(StopObstacle obstacle, string reason) : Exception(reason)
{
    public StopObstacle Obstacle => obstacle;
}
