"""The API's message classes and enum values, built in a private descriptor pool. _wire.pyi declares their types."""

from importlib import resources

from google.protobuf import descriptor_pb2, descriptor_pool, message_factory
from google.protobuf.message import Message as Message

_pool = descriptor_pool.DescriptorPool()
# GetMessageClass was added in protobuf 4.22, and GetPrototype was removed in 6.
_create_class = getattr(message_factory, "GetMessageClass", None) or message_factory.MessageFactory(_pool).GetPrototype

for _file in descriptor_pb2.FileDescriptorSet.FromString(resources.files("membership_client").joinpath("_wire.binpb").read_bytes()).file:
    _pool.AddSerializedFile(_file.SerializeToString())
    for _name, _descriptor in _pool.FindFileByName(_file.name).message_types_by_name.items():
        globals()[_name] = _create_class(_descriptor)
    globals().update((value.name, value.number) for enum in _file.enum_type for value in enum.value)
