using Membership.Corosync.Cfg;

namespace Membership.Corosync.Tests;

public class ShutdownVoteTests
{
    private readonly ShutdownVote _vote = new(TimeProvider.System);

    [Fact]
    public async Task Refusing_and_silent_clients_object_but_not_the_requester_or_one_that_exits()
    {
        var requester = AddVoter("requester", _ => Assert.Fail("The requester was asked."));
        AddVoter("dlm", voter => _vote.Answer(voter, consents: true));
        AddVoter("pacemakerd", voter => _vote.Answer(voter, consents: false));
        AddVoter("exiting", _vote.Remove);
        AddVoter("frozen", _ => { });

        var objections = await _vote.HoldAsync(requester, ShutdownMode.Request, TimeSpan.Zero);

        Assert.Equal("pacemakerd refused; frozen did not answer", objections);
        Assert.False(_vote.IsOpen);
    }

    private ShutdownVoter AddVoter(string name, Action<ShutdownVoter> onQuestion)
    {
        ShutdownVoter? voter = null;
        _vote.Add(voter = new ShutdownVoter(name, _ => onQuestion(voter!)));   // Assigned before any question.
        return voter;
    }
}
