using Membership.Explorer;

namespace Membership.Exploration;

/// <summary>
/// Canary suites: models with a deliberate bug. If a run does not find these bugs, the explorer's failure detection is broken.
/// </summary>
public sealed class ExplorerCanarySuites : ISuiteProvider
{
    private const int ClientCount = 2;

    /// <inheritdoc/>
    public IEnumerable<ExplorationSuite> All =>
    [
        new ExplorationSuite
        {
            Name = "canary-lost-update",
            CheckedProperty =
                "Two clients that each increment a register leave 2 in it. Deliberate bug: both may read before either writes.",
            RunIteration = LostUpdate,
            StepsMax = 20,
            MustFail = true,
        },
        new ExplorationSuite
        {
            Name = "canary-never-cooled",
            CheckedProperty =
                "Every request eventually gets a response. Deliberate bug: the server loses a request that arrives before it has started.",
            RunIteration = LostRequest,
            StepsMax = 50,
            LivenessStepsMax = 100,
            MustFail = true,
        },
        new ExplorationSuite
        {
            Name = "canary-throws",
            CheckedProperty = "No exception is thrown. Deliberate bug: one of the sixteen options of a data choice throws.",
            RunIteration = ThrowOnOneOption,
            StepsMax = 20,
            MustFail = true,
        },
    ];

    private static void LostUpdate(IExploration exploration)
    {
        var register = 0;
        Span<int> read = stackalloc int[ClientCount];
        Span<int> done = stackalloc int[ClientCount];
        Span<int> enabled = stackalloc int[ClientCount];
        while (CollectEnabledClients(done, enabled) is > 0 and var count)
        {
            var client = enabled[exploration.PickNext(enabled[..count])];
            if (done[client]++ == 0) read[client] = register;
            else register = read[client] + 1;
            exploration.Observe((ulong)((register * 1000) + (read[0] * 100) + (read[1] * 10) + (done[0] * 3) + done[1]));
        }
        exploration.Assert(register == ClientCount, $"an update was lost: the register holds {register}");
    }

    private static int CollectEnabledClients(ReadOnlySpan<int> done, Span<int> enabled)
    {
        var count = 0;
        for (var client = 0; client < done.Length; client++)
        {
            if (done[client] < 2) enabled[count++] = client;
        }
        return count;
    }

    private static void LostRequest(IExploration exploration)
    {
        const int client = 0, server = 1, clock = 2;
        int[] actors = [client, server, clock];
        var (hasSentRequest, hasStarted, serverHasRequest) = (false, false, false);
        while (true)
        {
            switch (actors[exploration.PickNext(actors)])
            {
                case client when !hasSentRequest:
                    hasSentRequest = true;
                    serverHasRequest = hasStarted;
                    exploration.Hot("answer");
                    break;
                case server:
                    hasStarted = true;
                    if (serverHasRequest) exploration.Cold("answer");
                    break;
                default:
                    break;
            }
            exploration.Observe((hasSentRequest ? 1UL : 0) + (hasStarted ? 2UL : 0) + (serverHasRequest ? 4UL : 0));
        }
    }

    private static void ThrowOnOneOption(IExploration exploration)
    {
        if (exploration.NextInteger(16) == 11) throw new InvalidOperationException("deliberate exception for option eleven");
    }
}
