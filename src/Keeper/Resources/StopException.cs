namespace Membership.Keeper.Resources;

/// <summary>Why a failed stop does not justify fencing the node.</summary>
internal enum StopObstacle
{
    /// <summary>What may be active was neither started nor adopted by this hold.</summary>
    Foreign,

    /// <summary>The stop has succeeded, and what is still reported as running would outlast a power cut.</summary>
    SurvivesFencing,
}

/// <summary>Thrown instead of a <see cref="ResourceException"/> for a failed stop that fencing would not help.</summary>
internal sealed class StopException(StopObstacle obstacle, string reason) : Exception(reason)
{
    public StopObstacle Obstacle => obstacle;
}
