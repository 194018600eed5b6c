namespace Membership.Explorer.Tests;

/// <summary>Small models for testing the explorer. Their schedules, states and bugs can be counted by hand.</summary>
internal static class ExplorerTestModels
{
    /// <summary>
    /// A model in which each of <paramref name="actors"/> independent actors takes <paramref name="steps"/> steps. It has no bug.
    /// </summary>
    public static Action<IExploration> IndependentActors(int actors, int steps, bool reportsStates) => exploration =>
    {
        Span<int> done = stackalloc int[actors];
        Span<int> enabled = stackalloc int[actors];
        if (reportsStates) exploration.Observe(Hash(done));
        for (var count = CollectEnabledActors(done, steps, enabled); count > 0; count = CollectEnabledActors(done, steps, enabled))
        {
            done[enabled[exploration.PickNext(enabled[..count])]]++;
            if (reportsStates) exploration.Observe(Hash(done));
        }
    };

    /// <summary>
    /// A model in which each client reads a register and then writes that value plus one. Two reads before a write lose an update.
    /// </summary>
    public static Action<IExploration> LostUpdate(int clients, bool reportsStates) => exploration =>
    {
        Span<int> done = stackalloc int[clients + 1];
        Span<int> enabled = stackalloc int[clients];
        Span<int> read = stackalloc int[clients];
        ref var register = ref done[clients];
        for (var count = CollectEnabledActors(done[..clients], 2, enabled); count > 0;
            count = CollectEnabledActors(done[..clients], 2, enabled))
        {
            var client = enabled[exploration.PickNext(enabled[..count])];
            if (done[client]++ == 0) read[client] = register;
            else register = read[client] + 1;
            if (reportsStates) exploration.Observe(SplitMixRandom.Mix(Hash(done)) ^ Hash(read));
        }
        exploration.Assert(register == clients, $"an update was lost, the register holds {register}");
    };

    /// <summary>
    /// A model of five actors with 20 steps each. Its bug needs three events in order: actor 0 takes 10 steps before actor 1 starts; actor
    /// 1 finishes before the 13th step of actor 0; actor 0 finishes while actor 2 has taken at most 10 steps.
    /// </summary>
    public static Action<IExploration> BugOfDepthThree(Action onBugReached) => exploration =>
    {
        const int actors = 5, steps = 20;
        Span<int> done = stackalloc int[actors];
        Span<int> enabled = stackalloc int[actors];
        var (isAhead, isOvertaken) = (false, false);
        for (var count = CollectEnabledActors(done, steps, enabled); count > 0; count = CollectEnabledActors(done, steps, enabled))
        {
            var actor = enabled[exploration.PickNext(enabled[..count])];
            done[actor]++;
            if (actor == 1 && done[1] == 1) isAhead = done[0] >= 10;
            if (actor == 1 && done[1] == steps) isOvertaken = isAhead && done[0] <= 12;
            if (actor == 0 && done[0] == steps && isOvertaken && done[2] <= 10) onBugReached();
        }
    };

    /// <summary>
    /// A model with ten rounds of mostly irrelevant choices. It fails if one round chooses actor 2, a number of at least 37 and true, and a
    /// later round chooses actor 1.
    /// </summary>
    public static void BugAmongIrrelevantChoices(IExploration exploration)
    {
        var isArmed = false;
        for (var round = 0; round < 10; round++)
        {
            var actor = exploration.PickNext([0, 1, 2, 3]);
            var number = exploration.NextInteger(100);
            var isSet = exploration.NextBoolean();
            exploration.Assert(!(isArmed && actor == 1), $"the deliberate bug was triggered in round {round}");
            isArmed |= actor == 2 && number >= 37 && isSet;
        }
    }

    /// <summary>A combination lock with twelve digits from 0 to 3. The reported state is the number of correct digits so far.</summary>
    public static void CombinationLock(IExploration exploration)
    {
        int[] code = [3, 1, 2, 0, 3, 3, 1, 2, 0, 1, 2, 3];
        for (var at = 0; at < code.Length; at++)
        {
            if (exploration.NextInteger(4) != code[at]) return;
            exploration.Observe((ulong)at + 1);
        }
        exploration.Assert(false, "the lock is open");
    }

    /// <summary>
    /// A model in which a client sends a request and a server responds when it runs, so any fair schedule produces the response. With the
    /// bug, the server loses a request that arrives before it has started.
    /// </summary>
    public static Action<IExploration> RequestResponse(bool hasBug) => exploration =>
    {
        int[] actors = [0, 1, 2];
        var (hasSentRequest, hasStarted, serverHasRequest) = (false, false, false);
        while (true)
        {
            switch (actors[exploration.PickNext(actors)])
            {
                case 0 when !hasSentRequest:
                    hasSentRequest = true;
                    serverHasRequest = hasStarted || !hasBug;
                    exploration.Hot("answer");
                    break;
                case 1:
                    hasStarted = true;
                    if (serverHasRequest) exploration.Cold("answer");
                    break;
                default:
                    break;
            }
        }
    };

    private static int CollectEnabledActors(ReadOnlySpan<int> done, int steps, Span<int> enabled)
    {
        var count = 0;
        for (var actor = 0; actor < done.Length; actor++)
        {
            if (done[actor] < steps) enabled[count++] = actor;
        }
        return count;
    }

    private static ulong Hash(ReadOnlySpan<int> values)
    {
        var hash = 17UL;
        foreach (var value in values) hash = (hash * 1_000_003) + (uint)value;
        return hash;
    }
}
