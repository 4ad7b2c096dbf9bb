// These values are a part of every driver's interface. They have a module of their own so that `Lifecycle` imports no I/O.
@_exported public import DriverValues
