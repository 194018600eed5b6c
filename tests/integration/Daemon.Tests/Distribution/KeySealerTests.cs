using Membership.Daemon.Configuration.Keys;
using Membership.Distribution;
using Membership.Links;

namespace Membership.Daemon.Tests.Distribution;

/// <summary>Tests how a new cluster key travels, and which earlier ones are kept.</summary>
public sealed class KeySealerTests
{
    [Fact]
    public void Only_the_receiver_opens_an_unchanged_envelope()
    {
        using KeySealer receiver = new(), other = new();
        var secret = KeySealer.GenerateSecret();

        var envelope = KeySealer.Seal(secret, receiver.PublicKey);

        Assert.Equal(secret, receiver.Open(envelope));
        Assert.Null(other.Open(envelope));
        Assert.Null(receiver.Open([(byte)~envelope[0], .. envelope[1..]]));
        Assert.Null(receiver.Open(KeySealer.Seal(secret, [1, 2, 3])));
    }

    [Fact]
    public void Many_rotations_keep_the_key_of_the_witness_and_the_last_three_but_none_that_was_never_used()
    {
        IReadOnlyList<ClusterKey> keys = [new(1, true, KeySealer.GenerateSecret())];
        for (byte id = 2; id <= 20; id++)
        {
            KeyPhase[] phases = id % 2 == 0 ? [KeyPhase.Add, KeyPhase.Activate, KeyPhase.Retire] : [KeyPhase.Add];
            foreach (var phase in phases) keys = KeyRingChange.Apply(keys, new("", phase, id, [], []), KeySealer.GenerateSecret(), [1])!;
        }

        Assert.Equal([1, 14, 16, 18], keys.Where(static key => key.IsRetired).Select(static key => (int)key.Id));
        Assert.Equal(20, Assert.Single(keys, static key => !key.IsRetired).Id);
    }
}
