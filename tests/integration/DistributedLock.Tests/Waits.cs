namespace Membership.DistributedLock.Tests;

/// <summary>The timeouts of the tests.</summary>
internal static class Waits
{
    /// <summary>Limits a wait that must succeed.</summary>
    public static readonly TimeSpan Deadline = TimeSpan.FromSeconds(20);

    /// <summary>A timeout that is meant to expire.</summary>
    public static readonly TimeSpan Brief = TimeSpan.FromMilliseconds(5);

    public static async Task UntilCanceledAsync(CancellationToken token)
    {
        var canceled = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var registration = token.Register(canceled.SetResult);
        await canceled.Task.WaitAsync(Deadline, CancellationToken.None);
    }
}
