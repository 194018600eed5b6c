using Grpc.Core;
using Membership.Configuration;
using Membership.Daemon.Access;
using Membership.Daemon.Alerts;
using Membership.Daemon.Alerts.Formats;
using Membership.Grpc.Errors;
using Membership.Text;
using Membership.V1;

namespace Membership.Daemon.Tests.Access;

/// <summary>Tests who sees the arguments, the environment and the output of commands.</summary>
public sealed class DisclosureTests
{
    private const string Full = "x exited with code 3; last output: -pZebra. It is retried.";
    private const string Withheld = "x exited with code 3; last output: (hidden). It is retried.";

    private static readonly string Marked = $"x exited with code 3; last output: {ConfidentialText.Mark("-pZebra.")} It is retried.";

    [Theory]
    [InlineData(Role.Read, Withheld)]
    [InlineData(Role.App, Withheld)]
    [InlineData(Role.Operate, Full)]
    [InlineData(Role.Admin, Full)]
    public void Role_decides_in_every_text_of_a_reply_and_of_an_error(Role role, string shown)
    {
        var reply = CreateReply(Marked);
        var error = RichError.Of(StatusCode.FailedPrecondition, "REFUSED", Marked, ("why", Marked)).ToException();

        Assert.Equal(CreateReply(shown), Disclosure.Filter(reply, () => role));
        var filtered = RichError.From((RpcException)Disclosure.Filter(error, () => role));

        Assert.Equal(("REFUSED", shown, shown), (filtered?.Reason, filtered?.Message, filtered?.Metadata["why"]));
        Assert.Equal(CreateReply(Marked), reply);

        static GetResourcesResponse CreateReply(string text) => new()
        {
            Table = new()
            {
                Era = ulong.MaxValue,
                Nodes = { new ResourceNode { TransientAttributes = { ["a"] = text } } },
                Resources =
                {
                    new ResourceStatus { Reason = text, Prefer = { 1, 300 }, Failures = { new ResourceFailures { Reason = text } } },
                    new ResourceStatus { Copy = new() { Detail = text, Score = 0 }, Balancer = new() },
                },
            },
        };
    }

    [Fact]
    public void Names_that_applications_choose_are_not_changed()
    {
        var reply = new ListLocksResponse { Locks = { new LockStatus { Name = Marked } } };

        Assert.Same(reply, Disclosure.Filter(reply, static () => Role.Read));
    }

    [Theory]
    [InlineData("failed: ⟦Zeb... It is retried.", "failed: (hidden)")]
    [InlineData("a ⟦Zeb... b ⟦Zebra⟧ c", "a (hidden) c")]
    [InlineData("n1 failed. Last error on n1: its health check failed: status 500", null)]
    public void Piece_that_was_shortened_stays_hidden(string text, string? shown) => Assert.Equal(shown ?? text, Disclosure.Withhold(text));

    [Theory]
    [InlineData("/bin/x was killed by signal 9; last output: ")]
    [InlineData("script x reports: ")]
    [InlineData("fence_apc: the status query exited with code 1 and printed: ")]
    [InlineData("unit x.service is failed (signal); journal: ")]
    [InlineData("agent x: start exited with code 1 (error): ")]
    [InlineData("agent x: start timed out after 0.5 s: ")]
    [InlineData("a command of agent heartbeat:x was refused: ")]
    [InlineData("mount did not finish within 20 s: ")]
    [InlineData("podman create exited with code 125: ")]
    [InlineData("docker did not report the container's state: ")]
    [InlineData("nft rejected the rules (exited with code 1): ")]
    [InlineData("PostgreSQL does not start: FATAL: ")]
    [InlineData("its configuration has an error: ")]
    [InlineData("the configuration file of node n2 has errors: ")]
    public void Quotation_without_marks_from_the_previous_release_is_hidden(string lead) =>
        Assert.Equal($"{lead}(hidden)", Disclosure.Withhold($"{lead}(hidden) -pZebra; more"));

    [Theory]
    [InlineData(false, Withheld)]
    [InlineData(true, Full)]
    public void Alert_has_output_only_for_a_receiver_that_asks(bool includesOutput, string detail)
    {
        AlertEvent[] events = [new(AlertKinds.ResourceFailed, "1", DateTimeOffset.UnixEpoch, "x", "x failed") { Detail = Marked }];
        var receiver = new AlertReceiver("ops", new AlertTarget.Mail([]), [], default, default) { IncludesOutput = includesOutput };

        var message = new AlertMessage("web", "n1", IsQuorate: true, events) { Open = events }.DiscloseTo(receiver);

        Assert.Equal([detail, detail], message.Events.Concat(message.Open).Select(static each => each.Detail));
    }

    [Theory]
    [InlineData("timing.token", "timing.token: none -> a")]
    [InlineData("nodes.n1.votes", "nodes.n1.votes: none -> a")]
    [InlineData("nodes.n1.fence", "nodes.n1.fence: none -> (hidden)")]
    [InlineData("quorum.witness.heuristics", "quorum.witness.heuristics: none -> (hidden)")]
    [InlineData("resources.votes", "resources.votes: none -> (hidden)")]
    [InlineData("a_later_key", "a_later_key: none -> (hidden)")]
    public void Changed_value_is_shown_only_if_it_cannot_be_a_command(string key, string shown) => Assert.Equal(
        shown, Disclosure.Withhold(ConfigurationDifferences.FormatMarked([new() { What = key, Running = "none", File = "a" }])));
}
