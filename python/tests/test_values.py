import contextvars
import decimal
import enum
import functools
import math
import threading
from dataclasses import dataclass, field
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from typing import Annotated, Any, Literal, NewType, NotRequired, TypedDict
from uuid import UUID, uuid4
from zoneinfo import ZoneInfo

import pydantic
import pytest

import reprise
from reprise._fields import INPUT, MESSAGE, RESULT, Reading, replayed
from reprise._values import shape_of
from reprise.testing import Environment


class Color(enum.Enum):
    RED = "red"


@dataclass
class Order:
    customer: str
    cents: int
    note: str | None = None


@dataclass
class Rush(Order):
    hours: int = 0


@dataclass
class Tree:
    children: "list[Tree]" = field(default_factory=list)


@dataclass
class Renamed:
    cents: Annotated[int, reprise.Named("amount")]


@reprise.ignore("coupon")
@dataclass
class Cart:
    order: Order


@dataclass
class Painted:
    name: str
    color: Color


class Row(TypedDict):
    id: int
    label: NotRequired[str]


class Line(pydantic.BaseModel):
    price: float
    paid: bool = False


class Invoice(pydantic.BaseModel):
    lines: list[Line]
    file: reprise.Blob | None = None


class Login(pydantic.BaseModel):
    password: pydantic.SecretStr


class Taxed(pydantic.BaseModel):
    cents: Annotated[int, pydantic.AfterValidator(lambda cents: cents * 120 // 100)]


@dataclass
class WithFee:
    cents: int

    def __post_init__(self) -> None:
        self.cents += 500


@dataclass
class Trimmed:
    name: str

    def __post_init__(self) -> None:
        self.name = self.name.strip()


class Discounted(pydantic.BaseModel):
    discount: int = pydantic.Field(default=0, exclude=True)


class Basket(pydantic.BaseModel):
    items: list[Discounted]


class Keyed(pydantic.BaseModel):
    id: UUID = pydantic.Field(default_factory=uuid4)


@dataclass
class Numbered:
    id: UUID = field(default_factory=uuid4)


class Prepared(pydantic.BaseModel):
    at: datetime
    flags: tuple[bool, int]

    @pydantic.model_validator(mode="before")
    @classmethod
    def prepare(cls, data: Any) -> Any:
        return data


class Aliased(pydantic.BaseModel):
    order_id: str = pydantic.Field(default="", serialization_alias="orderId")
    parts: "dict[str, list[Aliased]] | None" = None


@dataclass
class Gift(Order):
    pass


@dataclass
class Counted:
    counts: dict[int, int]

    def __post_init__(self) -> None: ...


class Doc(pydantic.BaseModel):
    name: str


class Pdf(Doc):
    pages: int = 0


class Scan(Doc):
    pass


class Size(enum.StrEnum):
    BIG = "big"


@dataclass
class Yes:
    kind: Literal["yes"] = "yes"


@dataclass
class No:
    kind: Literal["no"] = "no"


UserID = NewType("UserID", int)


@pytest.mark.parametrize(
    ("hint", "value", "stored"),
    [
        (None, None, ""),
        (int | None, None, "null"),
        (UserID, 2**70, "1180591620717411303424"),
        (str, "é", '"é"'),
        (bytes, b"\xff", '"/w=="'),
        (Decimal, Decimal("1.10"), '"1.10"'),
        (UUID, UUID(int=1), '"00000000-0000-0000-0000-000000000001"'),
        (datetime, datetime(2030, 1, 2, tzinfo=UTC), '"2030-01-02T00:00:00Z"'),
        (date, date(2030, 1, 2), '"2030-01-02"'),
        (timedelta, timedelta(seconds=1), "1000000000"),
        (Color, Color.RED, '"red"'),
        (Literal[1, "a"], 1, "1"),
        (float | int, 3, "3"),
        (tuple[int, str], (1, "a"), '[1,"a"]'),
        (tuple[int, ...], (1, 2), "[1,2]"),
        (dict[int, Color], {-1: Color.RED}, '{"-1":"red"}'),
        (Tree, Tree([Tree()]), '{"children":[{"children":[]}]}'),
        (Renamed, Renamed(1), '{"amount":1}'),
        (Row, {"id": 1}, '{"id":1}'),
        (Counted, Counted({1: 2}), '{"counts":{"1":2}}'),
        (Trimmed, Trimmed(" a"), '{"name":"a"}'),
        (Discounted, Discounted(), "{}"),
        (
            Prepared,
            Prepared(at=datetime(2030, 1, 2, tzinfo=UTC), flags=(False, 2)),
            '{"at":"2030-01-02T00:00:00Z","flags":[false,2]}',
        ),
        (
            Aliased,
            Aliased(order_id="a", parts={"b": [Aliased(order_id="c")]}),
            '{"orderId":"a","parts":{"b":[{"orderId":"c"}]}}',
        ),
        (Order | Rush, Rush("a", 1, hours=2), '{"customer":"a","cents":1,"note":null,"hours":2}'),
        (reprise.Page[Renamed, int], reprise.Page([Renamed(1)], 2), '{"items":[{"amount":1}],"next":2}'),
        (
            Invoice,
            Invoice(lines=[Line(price=1.5)], file=reprise.Blob("b-1")),
            '{"lines":[{"price":1.5,"paid":false}],"file":"b-1"}',
        ),
    ],
)
def test_a_value_survives(hint: Any, value: Any, stored: str) -> None:
    assert shape_of(hint).dump(value).decode() == stored
    read = shape_of(hint).load(stored.encode(), INPUT)
    assert (read, type(read)) == (value, type(value))


@pytest.mark.parametrize(
    ("hint", "stored", "how", "value"),
    [
        (list[int], "null", INPUT, []),
        (Order, '{"Customer":"a","Cents":1}', INPUT, Order("a", 1)),
        (Tree, "{}", replayed(INPUT), Tree()),
        (Numbered, f'{{"id":"{UUID(int=1)}"}}', replayed(INPUT), Numbered(UUID(int=1))),
        (Keyed, f'{{"id":"{UUID(int=1)}"}}', replayed(INPUT), Keyed(id=UUID(int=1))),
        (Order, '{"customer":"a","cents":1,"x":1}', MESSAGE, Order("a", 1)),
        (Order, '{"customer":"a","cents":1,"x":null}', INPUT, Order("a", 1)),
        (Cart, '{"order":{"customer":"a","cents":1,"coupon":"x"}}', INPUT, Cart(Order("a", 1))),
        (Line, '{"price":1,"x":1}', RESULT, Line(price=1)),
    ],
)
def test_extra_and_missing_fields_that_fit(hint: Any, stored: str, how: Reading, value: Any) -> None:
    assert shape_of(hint).load(stored.encode(), how) == value


@pytest.mark.parametrize(
    ("hint", "stored", "how", "reason"),
    [
        (bool, '"false"', MESSAGE, "expected bool, got str"),
        (bool, "", MESSAGE, "no value"),
        (int, "true", RESULT, "expected int, got bool"),
        (int, "1.5", RESULT, "expected int"),
        (Literal[1], "true", RESULT, "one of 1"),
        (float, "1e999", RESULT, "not a number"),
        (Any, "NaN", RESULT, "not a number"),
        (Decimal, "100.10", MESSAGE, "expected Decimal, got float; send it as a JSON text"),
        (timedelta, '"1s"', MESSAGE, "send it as whole nanoseconds"),
        (Decimal, '"NaN"', RESULT, "not a number"),
        (str, '"\\ud800"', RESULT, "not a valid str"),
        (datetime, '"2030-01-02T00:00:00"', RESULT, "no time zone"),
        (list[int], "[1,null]", RESULT, r"\[1\]: expected int"),
        (tuple[int, int], "[1]", RESULT, "2 items"),
        (Order, "null", RESULT, "expected Order"),
        (Order, "{}", MESSAGE, "lacks the field 'customer'"),
        (Order, '{"cents":null}', RESULT, "lacks the field"),
        (Order, '{"customer":"a","cent":1}', RESULT, "unknown field 'cent', and lacks 'cents'"),
        (Tree, '{"x":1}', RESULT, "unknown field 'x'"),
        (Cart, '{"order":{"customer":"a","cents":1,"x":1}}', INPUT, "order: .*'x', and lacks 'note'.*Named.*ignore"),
        (Tree, '{"kids":[{}]}', INPUT, "lacks 'children'; if you have renamed it, keep the stored name"),
        (Renamed, '{"amount":1,"x":1}', INPUT, "the field 'x' would be lost"),
        (Painted, '{"name":"a"}', RESULT, "lacks the field 'color'"),
        (Order, '{"customer":"a"}', INPUT, "lacks the field 'cents'"),
        (Order, '{"customer":"a","cents":null}', INPUT, "lacks the field 'cents'"),
        (Order, "{}", RESULT, "lacks the field 'customer'"),
        (Keyed, "{}", replayed(INPUT), "id: Keyed gets another value here at each reading"),
        (list[Numbered], "[{}]", replayed(RESULT), "id: Numbered gets another value"),
        (Prepared, '{"at":"2030-01-02T00:00:00Z","flags":["false",2]}', RESULT, "another type"),
        (Line, '{"price":1,"paid":"false"}', RESULT, "paid: Input should be a valid boolean"),
        (Invoice, '{"lines":[{"price":1,"paid":true,"x":1}]}', INPUT, "'x' would be lost"),
        (Invoice, '{"lines":[{"price":1,"x":1}]}', INPUT, "'x', and lacks 'paid'; if you have renamed it"),
    ],
)
def test_a_stored_value_that_does_not_fit(hint: Any, stored: str, how: Reading, reason: str) -> None:
    with pytest.raises(reprise.Unfit, match=reason):
        shape_of(hint).load(stored.encode(), how)


class Note(pydantic.BaseModel):
    id: int
    label: str = ""


@pytest.mark.parametrize("hint", [Row, Note])
def test_an_own_result_has_no_unknown_field_beside_an_absent_one(hint: Any) -> None:
    shape = shape_of(hint)
    with pytest.raises(reprise.Unfit, match=r"unknown field 'title', and lacks 'label'.*ignore\('title'\)"):
        shape.load(b'{"id":1,"title":"a"}', Reading(own=True))
    shape.load(b'{"id":1,"title":"a"}', RESULT)
    shape.load(b'{"id":1,"title":null}', Reading(own=True))
    for how in INPUT, Reading(own=True):
        for empty in b"false", b"0", b'""', b"[]", b'{"y":0}':
            with pytest.raises(reprise.Unfit, match="'title'"):
                shape.load(b'{"id":1,"title":%s}' % empty, how)
    shape.load(b'{"id":1,"title":"a","label":""}', Reading(own=True))
    shape_of(Cart).load(b'{"order":{"customer":"a","cents":1,"coupon":"x"}}', Reading(own=True))


@pytest.mark.parametrize("way", ["call", "all", "map"])
def test_a_renamed_optional_field_of_an_own_result_parks(way: str) -> None:
    before = reprise.Activity[None, Any]("ask").bind(lambda: {"id": 1, "title": "a"})
    ask = reprise.Activity[None, Row]("ask")

    @reprise.orchestrator("main")
    async def main(o: reprise.Orchestration) -> None:
        if way == "call":
            await ask.call(o)
        else:
            await (o.all([ask.start(o)]) if way == "all" else o.map([1], lambda _: ask.start(o), limit=1))

    with Environment([main, before]) as env, pytest.raises(reprise.CallError, match="unknown field 'title'"):
        env.execute(main)


def _loop() -> list[Any]:
    items: list[Any] = []
    items.append(items)
    return items


@pytest.mark.parametrize(
    ("hint", "value", "reason"),
    [
        (int, True, "expected int, got bool"),
        (float, math.nan, "not a number"),
        (Any, {"a": [math.inf]}, r"a\[0\]: inf"),
        (Any, {1: 2}, "expected str"),
        (Any, {1}, "a set has no order"),
        (Any, _loop(), "contains itself"),
        (date, datetime(2030, 1, 2, tzinfo=UTC), "expected date"),
        (datetime, datetime(2030, 1, 2), "no time zone"),
        (list[str], "ab", "expected a list"),
        (Order, Order("a", "1"), "cents: expected int"),  # type: ignore[arg-type]
        (Order, Rush("a", 1), "no field 'hours'"),
        (list[Order], [Gift("a", 1)], r"\[0\]: this Gift would arrive as Order"),
        (Doc, Scan(name="a"), "this Scan would arrive as Doc"),
        (reprise.Page[str, int], reprise.Page(["a", "\udcff"]), r"items\[1\]: the text is not UTF-8"),
        (list[Doc], [Doc.model_construct(name="\udcff")], r"\[0\].name: the text is not UTF-8"),
        (Aliased, Aliased.model_construct(parts={"\udcff": []}), "the text is not UTF-8"),
        (Row, {"id": 1, "x": 2}, "no field 'x'"),
        (Row, {}, "id: it is missing"),
        (Line, Line(price=math.nan), "not a number"),
        (Taxed, Taxed(cents=1000), "cents: Taxed would arrive with another value"),
        (Any, [WithFee(1000)], "cents: WithFee would arrive with another value"),
        (Basket, Basket(items=[Discounted(discount=30)]), "items.0.discount: Basket would arrive"),
        (Login, Login(password=pydantic.SecretStr("a")), "stars"),
    ],
)
def test_a_value_that_cannot_be_stored(hint: Any, value: Any, reason: str) -> None:
    with pytest.raises(reprise.Unfit, match=reason):
        shape_of(hint).dump(value)


def _in_model(hint: Any, value: Any) -> tuple[Any, Any]:
    model = pydantic.create_model("Holder", field=(dict[str, list[hint]], ...))
    return model, model(field={"k": [value]})


DAY = date(2030, 1, 2)


@pytest.mark.parametrize(
    ("hint", "value"),
    [
        (date | str, "2030-01-02"),
        (bytes | str, "YWJj"),
        (Color | str, "red"),
        (int | timedelta, timedelta(seconds=1)),
        (list[int] | tuple[int, ...], (1,)),
        (list[str] | list[date], [DAY]),
        (dict[str, int] | dict[int, int], {1: 1}),
        (dict[str, int] | Renamed, Renamed(1)),
        (Rush | Order, Order("a", 1)),
        (Pdf | Doc, Doc(name="a")),
        (Any | Order, Order("a", 1)),
    ],
)
def test_a_union_refuses_a_value_that_another_member_would_read(hint: Any, value: Any) -> None:
    with pytest.raises(reprise.Unfit, match=r"\[0\]: .* would arrive as .*Literal"):
        shape_of(list[hint]).dump([value])


@pytest.mark.parametrize(
    ("hint", "value"),
    [
        (Doc | Scan, Scan(name="a")),
        (Order | Gift, Gift("a", 1)),
        (str | bytes, b"abc"),
        (str | date, DAY),
        (str | Size, Size.BIG),
    ],
)
def test_a_member_that_never_arrives_is_refused(hint: Any, value: Any) -> None:
    with pytest.raises(TypeError, match=r"each .* would arrive as .*Literal"):
        shape_of(list[hint | None])
    model, holder = _in_model(hint, value)
    with pytest.raises(reprise.Unfit, match=r"field.k.0: .* would arrive as"):
        shape_of(model).dump(holder)


@pytest.mark.parametrize(
    ("hint", "value"),
    [
        (Doc, Pdf(name="a", pages=3)),
        (Doc | None, Scan(name="a")),
        (Order, Rush("a", 1)),
        (list[int] | tuple[int, ...], (1,)),
        (dict[str | int, int], {1: 1}),
    ],
)
def test_a_model_refuses_a_part_that_would_change_its_class(hint: Any, value: Any) -> None:
    model, holder = _in_model(hint, value)
    with pytest.raises(reprise.Unfit, match=r"field.k.0: .* would arrive as"):
        shape_of(model).dump(holder)


@pytest.mark.parametrize(
    ("hint", "value"),
    [
        (int | float, 1.0),
        (float | int, 1),
        (int | bool, True),
        (date | str, "soon"),
        (date | datetime, datetime(2030, 1, 2, 3, tzinfo=UTC)),
        (Size | str, "big"),
        (str | Literal["a"], "a"),
        (list[int] | list[str], []),
        (Doc | Pdf, Pdf(name="a")),
        (Doc | Pdf, Doc(name="a")),
        (Yes | No, No()),
        (Doc | dict[str, Any], {"a": [1]}),
    ],
)
def test_a_harmless_union_works(hint: Any, value: Any) -> None:
    for each, sent in (hint, value), _in_model(hint, value):
        assert shape_of(each).load(shape_of(each).dump(sent), INPUT) == sent


def test_an_answer_that_cannot_be_stored_is_named_and_not_retried() -> None:
    @dataclass
    class Unreadable(reprise.Error, code="unreadable_file"):
        path: str

    attempts = []

    @reprise.activity("read")
    def read() -> None:
        attempts.append(1)
        raise Unreadable("\udcff")

    with Environment([read]) as env, pytest.raises(reprise.CallError, match=r"'unreadable_file'.*path: .*not UTF-8"):
        env.execute(read.job())
    assert attempts == [1]


def test_a_time_in_the_future_cannot_be_stored() -> None:
    class Bid(pydantic.BaseModel):
        until: pydantic.FutureDatetime

    with pytest.raises(TypeError, match="use AwareDatetime"):
        reprise.Event[Bid]("bid")


def test_only_an_orchestrator_refuses_a_default_that_varies() -> None:
    @reprise.activity("key")
    def key(input: Keyed) -> int:
        return input.id.version or 0

    @reprise.orchestrator("keyed")
    async def keyed(o: reprise.Orchestration, input: Keyed) -> None: ...

    with Environment([key, keyed]) as env:
        assert env.execute(reprise.Activity[Any, int]("key").job(), {}) == 4
        with pytest.raises(reprise.CallError, match="at each reading"):
            env.execute(reprise.Orchestrator[Any, None]("keyed"), {})


def test_a_declaration_needs_types() -> None:
    def untyped(order) -> None: ...  # type: ignore[no-untyped-def]
    def no_result(order: int): ...  # type: ignore[no-untyped-def]
    def bare(order: dict) -> None: ...  # type: ignore[type-arg]

    for function, reason in (
        (untyped, "hint for 'order'"),
        (no_result, "hint for 'return'"),
        (bare, "type of its items"),
    ):
        with pytest.raises(TypeError, match=reason):
            reprise.activity("a")(function)
    with pytest.raises(TypeError, match=r"Event\[Data\]"):
        reprise.Event("approved")
    with pytest.raises(TypeError, match=r'@reprise.activity\("bare"\)'):
        reprise.activity(bare)  # type: ignore[arg-type]
    with pytest.raises(TypeError, match="no option 'retries'; use one of retry, timeout, heartbeat_timeout"):
        reprise.Activity[int, int]("a", retries=3)  # type: ignore[call-arg]
    with pytest.raises(TypeError, match="a duration is a timedelta"):
        reprise.Activity[int, int]("a", timeout=30)  # type: ignore[arg-type]


def test_a_patch_keeps_which_fields_are_set() -> None:
    class Patch(pydantic.BaseModel):
        name: str | None = None
        email: str | None = None
        phone: str | None = None

    shape = shape_of(Patch)
    patch = shape.read(shape.write(Patch(name="Ada", phone=None)), INPUT)
    assert patch.model_dump(exclude_unset=True) == {"name": "Ada", "phone": None}


def test_a_model_with_code_may_have_a_model_in_any() -> None:
    class Address(pydantic.BaseModel):
        city: str
        zip: str | None = None

    class Hook(pydantic.BaseModel):
        url: pydantic.HttpUrl
        data: dict[str, Any]

    hook = Hook(url=pydantic.HttpUrl("http://a.example"), data={"to": Address(city="Ulm")})
    assert shape_of(Hook).write(hook) == {"url": "http://a.example/", "data": {"to": {"city": "Ulm"}}}


def test_a_default_that_a_constraint_would_change_is_refused() -> None:
    class Price(pydantic.BaseModel):
        currency: Annotated[str, pydantic.StringConstraints(to_upper=True)] = "eur"

    class Loud(pydantic.BaseModel, str_to_upper=True):
        currency: str = "eur"

    for cls in Price, Loud:
        assert shape_of(cls).write(cls(currency="usd")) == {"currency": "USD"}
        with pytest.raises(reprise.Unfit, match="would arrive with another value"):
            shape_of(cls).write(cls())


def test_a_decimal_is_read_from_a_number_behind_a_validator() -> None:
    class Priced(Prepared):
        price: Decimal

    data = {"at": "2030-01-02T00:00:00Z", "flags": [False, 2], "price": 9.99}
    assert shape_of(Priced).read(data, INPUT).price == Decimal("9.99")
    with pytest.raises(reprise.Unfit, match="another type"):
        shape_of(Priced).read(data | {"at": 1893542400}, INPUT)


class Account(pydantic.BaseModel):
    month: int = 0
    _fees: int = 0
    _lock: Any = pydantic.PrivateAttr(default_factory=threading.Lock)


class Open(pydantic.BaseModel, extra="allow"):
    at: date = DAY


@dataclass
class Late:
    fees: int = field(default=0, init=False)

    @functools.cached_property
    def double(self) -> int:
        return self.fees * 2


@dataclass
class Derived:
    cents: int

    def __post_init__(self) -> None:
        self.euros = self.cents // 100


@pytest.mark.parametrize(
    ("make", "name"),
    [
        (Account, "_fees"),
        (lambda: Doc(name="a"), "_undeclared"),
        (lambda: Order("a", 1), "fees"),
        (lambda: Derived(100), "euros"),
        (Late, "other"),
    ],
)
def test_an_attribute_that_would_be_lost_is_refused(make: Any, name: str) -> None:
    value = make()
    cases = (type(value), value), _in_model(type(value), value)
    for hint, sent in cases:
        shape_of(hint).dump(sent)
    setattr(value, name, 5)
    for hint, sent in cases:
        with pytest.raises(reprise.Unfit, match=f"{name}: .* would be lost; make it a field"):
            shape_of(hint).dump(sent)


def test_a_field_without_init_is_kept_or_refused() -> None:
    late = Late()
    late.fees = 5
    assert late.double == 10
    assert shape_of(Late).load(shape_of(Late).dump(late), INPUT).fees == 5
    model, holder = _in_model(Late, late)
    with pytest.raises(reprise.Unfit, match="fees"):
        shape_of(model).dump(holder)


@dataclass
class Tagged:
    tags: set[str]


@pytest.mark.parametrize("hint", [set[str], frozenset[int] | None, Tagged, pydantic.RootModel[set[int]]])
@pytest.mark.parametrize("deferred", [False, True])
def test_a_set_in_a_model_is_refused_at_declaration(hint: Any, deferred: bool) -> None:
    model = pydantic.create_model("Holder", __config__={"defer_build": deferred}, field=(list[hint], ...))
    with pytest.raises(TypeError, match="a set has no order"):
        shape_of(model)


@pytest.mark.parametrize("part", [Decimal("1.10"), DAY, b"a", UUID(int=1), Color.RED, Painted("a", Color.RED), Open()])
def test_any_refuses_a_part_that_would_lose_its_class(part: Any) -> None:
    for hint, value in (
        (Any, part),
        (dict[str, Any], {"a": [part]}),
        _in_model(Any, part),
        _in_model(dict, {"a": part}),
        _in_model(tuple[date, Any], (DAY, part)),
        (Open, Open.model_validate({"more": part})),
    ):
        with pytest.raises(reprise.Unfit, match="because Any keeps only JSON"):
            shape_of(hint).dump(value)


def test_any_keeps_json_beside_typed_parts() -> None:
    for hint, value in _in_model(tuple[date, Any], (DAY, {"a": [1.5]})), (Open, Open.model_validate({"more": [1]})):
        assert shape_of(hint).load(shape_of(hint).dump(value), INPUT) == value


def test_all_code_begins_with_its_own_copy_of_the_workers_context() -> None:
    currency = contextvars.ContextVar("currency", default="none")
    till = reprise.Entity[int]("till")

    def price() -> str:
        text = f"{Decimal('0.125').quantize(Decimal('0.01'))} {currency.get()}"
        decimal.getcontext().rounding = decimal.ROUND_DOWN  # no other code may see these
        currency.set("changed")
        return text

    plain = reprise.Activity[None, str]("plain").bind(price)

    @till.operation("price")
    def operation(e: reprise.EntityContext[int]) -> str:
        return price()

    @reprise.orchestrator("main", queue=reprise.Queue("q"), place=lambda _: reprise.Place(tags={"price": price()}))
    async def main(o: reprise.Orchestration) -> list[str]:
        o.set_custom_status({"day": DAY})  # nothing reads a status back, so it may have any class
        return [price(), await plain.call(o), await operation.call(o, till.key("a")), o.tags["price"]]

    def program() -> None:
        decimal.setcontext(decimal.Context(rounding=decimal.ROUND_HALF_UP))
        currency.set("EUR")
        with Environment([main, plain, till]) as env:
            assert [*env.execute(main), *env.execute(main), price()] == ["0.13 EUR"] * 9

    contextvars.Context().run(program)


def test_a_time_in_the_hour_that_repeats_is_no_other_class() -> None:
    class Visit(pydantic.BaseModel):
        guests: list[str] | str
        at: datetime

    at = datetime(2027, 10, 31, 2, 30, tzinfo=ZoneInfo("Europe/Berlin"))
    assert shape_of(Visit).write(Visit(guests="ann", at=at))["at"] == at.isoformat()


class Shipping(pydantic.BaseModel):
    city: str = ""
    express: bool = False


def test_a_none_from_a_factory_is_stored() -> None:
    users = iter([None, "ada"])

    class Audit(pydantic.BaseModel):
        user: str | None = pydantic.Field(default_factory=lambda: next(users))

    got = shape_of(Audit).load(shape_of(Audit).dump(Audit()), INPUT)
    assert got.user is None


def test_a_union_takes_the_member_that_names_the_most_fields() -> None:
    data = {"customer": "a", "cents": 1, "hours": 2, "webhook": "w1"}
    assert shape_of(Order | Rush).read(data, MESSAGE) == Rush("a", 1, hours=2)


def test_a_message_needs_a_known_field_even_if_all_have_defaults() -> None:
    for hint in Shipping, Tree:
        with pytest.raises(reprise.Unfit, match="unknown field 'expres'"):
            shape_of(hint).read({"expres": True}, MESSAGE)
