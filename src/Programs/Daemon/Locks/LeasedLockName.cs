using System.Buffers.Text;
using System.Globalization;
using Google.Protobuf;
using Membership.Dlm;
using Membership.Requests;
using Proto = Membership.V1;

namespace Membership.Daemon.Locks;

/// <summary>The session name of a unary lock with a chosen lease. It holds all that a streaming client would remember.</summary>
/// <remarks>Only the lease is signed. The rest is the client's own statement, as in <c>hello</c> and <c>restore</c>.</remarks>
internal sealed record LeasedLockName(SessionId Lease, uint Milliseconds, Proto.LockClaim Claim)
{
    private const char Separator = '.';

    /// <summary>Returns null for the name of an ordinary session.</summary>
    /// <exception cref="global::Grpc.Core.RpcException">No daemon of this cluster has issued the name.</exception>
    public static LeasedLockName? Parse(string text, LockSessionNameSigner signer)
    {
        if (text.Split(Separator, 3) is not [var signed, var duration, var claim]) return null;
        if (signer.Verify(signed) is not { } lease || !uint.TryParse(duration, CultureInfo.InvariantCulture, out var milliseconds))
            throw LockErrors.UnknownSession();
        try
        {
            var name = new LeasedLockName(lease, milliseconds, Proto.LockClaim.Parser.ParseFrom(Base64Url.DecodeFromChars(claim)));
            return LockRequests.Validate(name.CreateRestoreRequest()) is null ? name : throw LockErrors.UnknownSession();
        }
        catch (Exception malformed) when (malformed is FormatException or InvalidProtocolBufferException)
        {
            throw LockErrors.UnknownSession();
        }
    }

    public string Format(LockSessionNameSigner signer) => string.Join(
        Separator, signer.Issue(Lease), Milliseconds.ToString(CultureInfo.InvariantCulture), Base64Url.EncodeToString(Claim.ToByteArray()));

    public Proto.HoldRequest CreateRestoreRequest() => new() { Restore = new Proto.LockRestore { Locks = { Claim } } };
}
