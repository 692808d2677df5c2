//! Tests of how [`Chat`] handles keys, pastes, posts and responses, and of what the live area shows.

use crossterm::event::{KeyCode, KeyEvent, KeyModifiers};

use super::view::View;
use super::*;
use crate::failure::Kind;
use crate::output::minutes_text;
use crate::posts::KnownPost;
use gaggle_base::id::{Origin, Seq};
use gaggle_base::time::Hlc;
use gaggle_client::Timestamp;
use gaggle_client::v2::{Notification, NotificationKind, PostDetails, PostView, StreamEvent};

const NOON: Wall = Wall(1_797_508_800_000_000);
const LATER: Wall = Wall(NOON.0 + 1_000_000);
const ANN: UserId = UserId([1; 16]);
const BOB: UserId = UserId([2; 16]);

fn chat(place: Place) -> Chat {
    let mut count = 0;
    let new_id = move || {
        count += 1;
        format!("id-{count}").parse().unwrap()
    };
    let me = Me { name: "ann".into(), user: ANN };
    let served_by = Some(("lenss3".parse().unwrap(), "W5".parse().unwrap()));
    Chat::new(me, served_by, Output::plain(), place, History::default(), Box::new(new_id))
}

fn press(chat: &mut Chat, code: KeyCode) -> Vec<Effect> {
    chat.handle_key(code.into(), NOON)
}

fn control(chat: &mut Chat, character: char) -> Vec<Effect> {
    chat.handle_key(KeyEvent::new(KeyCode::Char(character), KeyModifiers::CONTROL), NOON)
}

/// Types `text` and presses Enter.
fn say(chat: &mut Chat, text: &str) -> Vec<Effect> {
    text.chars().for_each(|character| assert_eq!(press(chat, KeyCode::Char(character)), []));
    press(chat, KeyCode::Enter)
}

fn post(id: &str, author: &str, text: &str) -> PostView {
    let origin = Origin { host: "lenss3".parse().unwrap(), incarnation: 1 };
    PostView {
        cursor: Default::default(),
        details: PostDetails { user: if author == "ann" { ANN } else { BOB }, ..PostDetails::default() },
        ..PostView::from_parts(
            id.parse().unwrap(),
            author.into(),
            Timestamp { hlc: Hlc::at(NOON), origin },
            Seq(1),
            text.into(),
        )
    }
}

/// The rows of the live area, and its cursor.
fn drawn(chat: &mut Chat, columns: usize, now: Wall) -> (Vec<String>, (usize, usize)) {
    chat.set_columns(columns);
    let View { rows, cursor } = chat.view(now);
    (rows.iter().map(|row| row.trim_end().to_owned()).collect(), cursor)
}

fn id(text: &str) -> RequestId {
    text.parse().unwrap()
}

fn refusal(message: &str) -> Failure {
    Failure::usage(message)
}

#[test]
fn a_line_is_a_post_and_a_slash_begins_a_command() {
    let mut chat = chat(Place::Chat);
    let said = |text: &str| Effect::Remember(text.into());
    assert_eq!(say(&mut chat, "LIST"), [said("LIST"), Effect::Post(id("id-1"), "LIST".parse().unwrap())]);
    assert_eq!(say(&mut chat, "//x"), [said("//x"), Effect::Post(id("id-2"), "/x".parse().unwrap())]);
    assert_eq!(say(&mut chat, "/Like last"), [said("/Like last"), Effect::Run(id("id-3"), "Like last".into())]);
    assert_eq!(say(&mut chat, "  "), []);
    assert_eq!(say(&mut chat, "/quit"), [said("/quit"), Effect::Leave(Left::ByCommand)]);
}

#[test]
fn quit_exit_and_help_are_posted_only_after_confirmation() {
    for word in ["quit", "QUIT", " exit", "Help"] {
        let mut chat = chat(Place::Chat);
        assert_eq!(say(&mut chat, word), [], "{word}");
        assert_eq!(drawn(&mut chat, 60, NOON).0[1], MEANT_AS_POST);
        assert_eq!(press(&mut chat, KeyCode::Enter).pop(), Some(Effect::Post(id("id-1"), word.parse().unwrap())));
    }
    let posted = Effect::Post(id("id-1"), "help wanted".parse().unwrap());
    assert_eq!(say(&mut chat(Place::Chat), "help wanted").pop(), Some(posted));
}

#[test]
fn a_mistyped_direct_message_is_never_posted_or_saved() {
    for line in ["dm ann secret", "//dm ann secret", ".dm @ann secret", "gaggle dm ann 'secret'"] {
        let mut chat = chat(Place::Chat);
        assert_eq!(say(&mut chat, line), [], "{line}");
        assert_eq!([(); 3].map(|()| press(&mut chat, KeyCode::Enter).len()), [0; 3], "{line}");
        assert!(drawn(&mut chat, 80, NOON).0[1].contains("looks like a direct message"));
        assert_eq!(chat.input.take(), line, "it stays in the input, to be corrected");
    }
    let mut chat = chat(Place::Chat);
    chat.handle_paste("hello\n/dm ann secret");
    assert_eq!(press(&mut chat, KeyCode::Tab), [Effect::Post(id("id-1"), "hello".parse().unwrap())]);
    chat.input.take();
    assert_eq!(say(&mut chat, "/dm ann secret"), [Effect::Run(id("id-2"), "dm ann secret".into())]);
}

#[test]
fn a_secret_is_neither_posted_nor_kept_by_mistake() {
    let mut chat = chat(Place::Chat);
    for text in [
        "Password correct horse",
        "gaggle login ann --code secret",
        "block bob",
        "mute bob --undo",
        "unblock bob",
        "for friends --visibility followers",
        "he dies --warning film",
    ] {
        assert_eq!(say(&mut chat, text), [], "{text}");
        assert_eq!(drawn(&mut chat, 60, NOON).0[1], MEANT_AS_POST);
        assert_eq!(control(&mut chat, 'c'), [], "no file keeps it");
    }
    assert!(!format!("{:?}", say(&mut chat, "/password secret")).contains("secret"));
    say(&mut chat, "block party");
    assert_eq!(press(&mut chat, KeyCode::Enter), [Effect::Post(id("id-1"), "block party".parse().unwrap())]);
}

#[test]
fn a_post_that_reads_like_a_command_has_a_hint() {
    let mut chat = chat(Place::Chat);
    let command = |name: &str, arguments: &str, names| CommandHelp {
        arguments: arguments.into(),
        names,
        ..CommandHelp::plain(name, "does something")
    };
    chat.set_commands(vec![
        command("join", "NAME", Names::Person),
        command("like", "POST", Names::Post),
        command("reply", "POST TEXT", Names::Post),
    ]);
    chat.set_people(vec!["bob".into()]);
    let hint = "this line was posted. If you meant the command, type /delete last, then /Join bob";
    assert_eq!(say(&mut chat, "Join bob").last(), Some(&Effect::Print(hint.into())));
    chat.add_posts(&[KnownPost::from(&post("hello", "bob", "hi"))]);
    for text in ["like last", "reply hello please"] {
        assert!(matches!(say(&mut chat, text).last(), Some(Effect::Print(_))), "{text}");
    }
    let refused = say(&mut chat, &format!("reply last {}", "x".repeat(1_000)));
    assert!(!format!("{refused:?}").contains("/delete last"), "that would be another post");
    for text in ["like that", "like last year", "join us", "/join bob", "join bob today", "hi bob"] {
        assert!(!matches!(say(&mut chat, text).last(), Some(Effect::Print(_))), "{text}");
    }
}

#[test]
fn the_prompt_runs_commands_and_leaving_chat_returns_to_it() {
    let mut chat = chat(Place::Prompt);
    let echo = Effect::Print("gaggle> LIST".into());
    assert_eq!(say(&mut chat, "LIST"), [Effect::Remember("LIST".into()), echo, Effect::Run(id("id-1"), "LIST".into())]);
    assert_eq!(say(&mut chat, "CHAT").last(), Some(&Effect::Follow));
    assert_eq!(say(&mut chat, "hi").last(), Some(&Effect::Post(id("id-2"), "hi".parse().unwrap())));
    assert_eq!(control(&mut chat, 'c'), [Effect::Unfollow]);
    assert_eq!(control(&mut chat, 'd'), [Effect::Leave(Left::ByCommand)]);
    assert_eq!(control(&mut chat, 'c'), [Effect::Leave(Left::ByInterrupt)]);
}

#[test]
fn built_in_commands_accept_extra_words() {
    let mut chat = chat(Place::Prompt);
    assert!(matches!(say(&mut chat, "chat --help").last(), Some(Effect::Print(_))));
    assert_eq!(say(&mut chat, "CHAT now").last(), Some(&Effect::Follow));
    assert_eq!(say(&mut chat, "/bell off").last(), Some(&Effect::Print("the bell is off".into())));
    for _ in 0..2 {
        assert_eq!(
            say(&mut chat, "/bell ON").last(),
            Some(&Effect::Print("the bell is on for mentions and replies".into()))
        );
    }
    assert_eq!(say(&mut chat, "/quit now").last(), Some(&Effect::Unfollow));
    assert_eq!(say(&mut chat, "Exit  now").last(), Some(&Effect::Leave(Left::ByCommand)));
}

#[test]
fn nothing_typed_is_lost() {
    let mut chat = chat(Place::Chat);
    say(&mut chat, "one");
    assert_eq!(chat.handle_answer(&id("id-1"), Err(refusal("no"))), []);
    assert_eq!(drawn(&mut chat, 60, LATER).0[..2], ["> one", "no"]);
    press(&mut chat, KeyCode::Enter);
    press(&mut chat, KeyCode::Char('x'));
    assert_eq!(chat.handle_answer(&id("id-2"), Err(refusal("no"))), [Effect::Print("one: no".into())]);
    assert_eq!(control(&mut chat, 'c'), []);
    press(&mut chat, KeyCode::Up);
    assert_eq!(chat.input.text(), "x");
    press(&mut chat, KeyCode::Up);
    assert_eq!(chat.input.text(), "one");
}

#[test]
fn a_post_with_an_unknown_outcome_keeps_its_id_until_it_succeeds() {
    let mut chat = chat(Place::Chat);
    let sent = |with| Effect::Post(id(with), "hello".parse().unwrap());
    say(&mut chat, "hello");
    for failure in [Failure::status(Kind::OutcomeUnknown), refusal("still no room")] {
        chat.handle_answer(&id("id-1"), Err(failure));
        assert_eq!(press(&mut chat, KeyCode::Enter), [sent("id-1")]);
    }
    chat.handle_answer(&id("id-1"), Ok(String::new()));
    assert_eq!(say(&mut chat, "hello"), [sent("id-2")]);
    for (line, first, again) in [("/Reply abc hi", "id-3", "id-3"), ("/delete last", "id-4", "id-5")] {
        say(&mut chat, line);
        chat.handle_answer(&id(first), Err(Failure::status(Kind::OutcomeUnknown)));
        assert_eq!(say(&mut chat, line), [Effect::Run(id(again), line[1..].into())]);
    }
}

#[test]
fn a_rejected_post_does_not_become_a_command() {
    let mut chat = chat(Place::Prompt);
    say(&mut chat, "chat");
    say(&mut chat, "//delete last");
    chat.handle_answer(&id("id-1"), Err(refusal("no")));
    assert_eq!(press(&mut chat, KeyCode::Enter), [Effect::Post(id("id-2"), "/delete last".parse().unwrap())]);
    say(&mut chat, "/quit");
    let printed = Effect::Print("/delete last: no".into());
    assert_eq!(chat.handle_answer(&id("id-2"), Err(refusal("no"))), [printed], "at the prompt, a line is a command");
}

#[test]
fn a_post_stays_in_the_live_area_until_the_feed_shows_it() {
    let mut chat = chat(Place::Chat);
    say(&mut chat, "hello");
    assert_eq!(drawn(&mut chat, 60, NOON).0[0], ">", "usually the feed is faster");
    assert!(chat.poll_timeout(NOON).is_some());
    assert_eq!(chat.handle_answer(&id("id-1"), Ok(String::new())), []);
    assert_eq!(drawn(&mut chat, 60, LATER).0[..2], ["sending: hello", ">"]);
    chat.handle_post(&post("id-1", "ann", "hello"));
    assert_eq!(drawn(&mut chat, 60, LATER).0[0], ">");
}

#[test]
fn leaving_chat_clears_acknowledged_posts_from_the_live_area() {
    let mut chat = chat(Place::Prompt);
    say(&mut chat, "chat");
    say(&mut chat, "hello");
    chat.handle_answer(&id("id-1"), Ok(String::new()));
    say(&mut chat, "/quit");
    assert_eq!(drawn(&mut chat, 60, LATER).0[0], "gaggle>");
}

#[test]
fn pasted_lines_are_one_post_or_one_each() {
    let mut chat = chat(Place::Chat);
    chat.handle_paste("one\n");
    assert_eq!(chat.input.take(), "one");
    chat.handle_paste("one\r\n\ttwo\n");
    assert!(drawn(&mut chat, 80, NOON).0[1].starts_with("2 lines pasted"));
    press(&mut chat, KeyCode::Enter);
    assert_eq!(chat.input.take(), "one\n    two");
    chat.handle_paste("one\n\n/two\n");
    let posts = ["one", "/two"].map(|text| text.parse().unwrap());
    let [one, two] = posts;
    assert_eq!(press(&mut chat, KeyCode::Tab), [Effect::Post(id("id-1"), one), Effect::Post(id("id-2"), two)]);
    chat.handle_paste("one\ntwo");
    assert_eq!(press(&mut chat, KeyCode::Esc), []);
    assert_eq!(chat.input.text(), "");
}

#[test]
fn input_after_a_multi_line_paste_is_appended_and_not_posted() {
    let mut chat = chat(Place::Chat);
    chat.handle_paste("one\ntwo");
    for key in " see ".chars() {
        assert_eq!(press(&mut chat, KeyCode::Char(key)), []);
    }
    chat.handle_paste("three\nfour");
    chat.handle_paste("!");
    assert_eq!(chat.input.text(), "one\ntwo see three\nfour!");
}

#[test]
fn lines_pasted_at_the_prompt_run_only_after_confirmation() {
    let mut chat = chat(Place::Prompt);
    chat.handle_paste("Post office\nDelete last");
    assert!(drawn(&mut chat, 90, NOON).0[1].contains("Tab runs each"));
    let runs = |effects: Vec<Effect>| effects.iter().filter(|effect| matches!(effect, Effect::Run(..))).count();
    assert_eq!(runs(press(&mut chat, KeyCode::Tab)), 2);
    chat.handle_paste("post ");
    chat.handle_paste("milk\nleave ann");
    assert_eq!(chat.input.text(), "post milk\nleave ann");
    assert_eq!(control(&mut chat, 'j'), [], "lines that were pasted before raw mode end with Ctrl-J");
}

#[test]
fn a_draft_that_was_left_for_an_older_line_is_in_the_history() {
    let mut chat = chat(Place::Chat);
    say(&mut chat, "old");
    chat.handle_paste("draft");
    press(&mut chat, KeyCode::Up);
    assert_eq!(
        press(&mut chat, KeyCode::Enter)[..2],
        [Effect::Remember("draft".into()), Effect::Remember("old".into())]
    );
}

#[test]
fn a_space_before_a_command_does_not_make_it_a_post() {
    let mut chat = chat(Place::Chat);
    chat.handle_paste(" /delete last");
    assert_eq!(press(&mut chat, KeyCode::Enter).pop(), Some(Effect::Run(id("id-1"), "delete last".to_owned())));
}

#[test]
fn mentions_and_replies_are_highlighted_and_ring_the_bell() {
    let mut chat = chat(Place::Chat);
    chat.set_bell(Bell::On);
    let mut printed = |post: &PostView| match chat.handle_post(post).as_slice() {
        [.., Effect::Print(text), Effect::Ring] => format!("ring {}", &text[7..]),
        [.., Effect::Print(text)] => text[7..].to_owned(),
        other => format!("{other:?}"),
    };
    assert_eq!(printed(&post("id-a", "bob", "hi @Ann!")), "ring id-a  * bob: hi @Ann!");
    assert_eq!(printed(&post("id-b", "bob", "hi @anna")), "id-b  bob: hi @anna");
    assert_eq!(printed(&post("id-c", "ann", "I am @ann")), "id-c  ann: I am @ann");
    let mut reply = post("id-d", "bob", "yes");
    reply.details.reply_to = Some(PostId { author: ANN, request: id("id-c") });
    assert_eq!(printed(&reply), "ring id-d  * bob to id-c: yes");
    assert_eq!(chat.handle_post(&reply), [], "it is a post and a notification");
}

#[test]
fn edits_deletions_and_notifications_are_printed() {
    let mut chat = chat(Place::Chat);
    let mut bobs = post("id-a", "bob", "hi");
    let cursor = gaggle_base::id::VersionVector::new();
    let edited = StreamEvent::Edited(bobs.clone());
    assert_eq!(chat.handle_item(&edited), [], "it was not shown");
    let own = StreamEvent::Edited(post("id-b", "ann", "hello"));
    assert_eq!(chat.handle_item(&own), [Effect::Print(format!("{}  id-b  ann: hello", minutes_text(NOON)))]);
    chat.handle_item(&StreamEvent::Post(bobs.clone()));
    bobs.details.edited = Some(bobs.timestamp.hlc);
    let at = minutes_text(NOON);
    let line = Effect::Print(format!("{at}  id-a  bob: hi  [edited]"));
    assert_eq!(chat.handle_item(&StreamEvent::Edited(bobs.clone())), [line]);
    assert_eq!(chat.handle_item(&StreamEvent::Edited(bobs.clone())), [], "this text was shown");
    let deleted = StreamEvent::Deleted { post: bobs.post_id(), created: bobs.timestamp.hlc, cursor: cursor.clone() };
    assert_eq!(chat.handle_item(&deleted), [Effect::Print("id-a was deleted or hidden".into())]);
    let notification = Notification::from_parts(NotificationKind::Follow, "carl".into(), bobs.timestamp);
    let joined = StreamEvent::Notification { notification, cursor };
    assert_eq!(chat.handle_item(&joined), [Effect::Print(format!("{at}  carl followed you"))]);
}

#[test]
fn a_deletion_here_or_on_another_device_is_reported_once() {
    let mut chat = chat(Place::Chat);
    let deleted = |name: &str| {
        let post = post(name, "ann", "hello");
        StreamEvent::Deleted { post: post.post_id(), created: post.timestamp.hlc, cursor: post.cursor }
    };
    for name in ["id-a", "id-b", "id-c"] {
        chat.handle_post(&post(name, "ann", "hello"));
    }
    assert_eq!(chat.handle_item(&deleted("id-a")), [Effect::Print("id-a was deleted or hidden".into())]);
    // The feed's event may arrive before or after the response.
    say(&mut chat, "/delete id-b");
    assert_eq!(chat.handle_item(&deleted("id-b")), []);
    chat.handle_answer(&id("id-1"), Ok("deleted id-b: hello".into()));
    say(&mut chat, "/delete id-c");
    chat.handle_answer(&id("id-2"), Ok("deleted id-c: hello".into()));
    assert_eq!(chat.handle_item(&deleted("id-c")), []);
    // A pending post that starts with "Delete" is not a delete command.
    chat.handle_post(&post("id-d", "ann", "hello"));
    say(&mut chat, "Deleted my branch, and all is well");
    assert_eq!(chat.handle_item(&deleted("id-d")), [Effect::Print("id-d was deleted or hidden".into())]);
}

#[test]
fn a_content_warning_suggests_the_command_with_its_slash() {
    let mut post = post("id-a", "bob", "It was the butler");
    let warning = Some("the end".parse().unwrap());
    post.details.presentation = Some(Box::new(gaggle_client::Presentation { warning, ..Default::default() }));
    let Some(Effect::Print(line)) = chat(Place::Chat).handle_post(&post).pop() else { panic!("nothing is shown") };
    assert!(line.ends_with("bob: the end  [content warning: open with '/thread id-a']"), "{line}");
}

#[test]
fn tab_cycles_through_the_candidates() {
    let mut chat = chat(Place::Chat);
    chat.set_people(vec!["bob".into(), "bo".into()]);
    "hi @b".chars().for_each(|character| drop(press(&mut chat, KeyCode::Char(character))));
    press(&mut chat, KeyCode::Tab);
    assert_eq!(drawn(&mut chat, 30, NOON).0, ["> hi @bo", "@bo  @bob         W5 on lenss3"]);
    press(&mut chat, KeyCode::Tab);
    assert_eq!(drawn(&mut chat, 30, NOON).0, ["> hi @bob", "@bob  @bo         W5 on lenss3"]);
}

#[test]
fn the_live_area_fits_into_60_and_80_columns() {
    let mut chat = chat(Place::Chat);
    chat.handle_post(&post("id-a", "bob", "hi"));
    say(&mut chat, "日本語 is wide");
    let text = "A text that is longer than the sixty columns of a small terminal.";
    text.chars().for_each(|character| drop(press(&mut chat, KeyCode::Char(character))));
    let at = minutes_text(NOON);
    let (rows, cursor) = drawn(&mut chat, 60, LATER);
    assert_eq!(
        rows,
        [
            "sending: 日本語 is wide",
            "> A text that is longer than the sixty columns of a small",
            "  terminal.",
            &format!("active: bob {at}; /help lists the commands     W5 on lenss3"),
        ]
    );
    assert_eq!(cursor, (2, 11));
    assert_eq!(drawn(&mut chat, 45, LATER).0.last(), Some(&format!("active: bob {at}                W5 on lenss3")));
    assert_eq!(chat.handle_notice(&Notice::Reconnecting), []);
    let (rows, cursor) = drawn(&mut chat, 80, LATER);
    assert_eq!(rows[1], format!("> {text}"));
    assert_eq!(rows[2], format!("active: bob {at}; /help lists the commands{}reconnecting", " ".repeat(80 - 43 - 12)));
    assert_eq!(cursor, (1, 67));
}

#[test]
fn the_rows_that_a_narrower_terminal_has_wrapped_are_counted() {
    let mut chat = chat(Place::Chat);
    say(&mut chat, &"long ".repeat(30));
    chat.set_columns(60);
    let above = |chat: &Chat, columns| chat.view(LATER).rows_above_cursor(columns);
    assert_eq!([60, 80].map(|columns| above(&chat, columns)), [1, 1], "one more row would erase printed text");
    assert_eq!(above(&chat, 30), 2);
    // When the input wraps, the cursor moves to the next row with it.
    "x".repeat(28).chars().for_each(|character| drop(press(&mut chat, KeyCode::Char(character))));
    assert_eq!([31, 30, 29].map(|columns| above(&chat, columns)), [2, 3, 4]);
}

#[test]
fn a_terminal_of_few_rows_shows_those_around_the_cursor() {
    let view = |rows: &[&str], cursor| View { rows: rows.iter().map(ToString::to_string).collect(), cursor };
    let whole = || view(&["a", "b", "c", "d"], (1, 0));
    assert_eq!(whole().fit(4), whole());
    assert_eq!(whole().fit(3), view(&["b", "c", "d"], (0, 0)));
    assert_eq!(whole().fit(1), view(&["b"], (0, 0)));
}

#[test]
fn characters_are_counted_when_the_limit_comes_near() {
    let mut chat = chat(Place::Chat);
    chat.handle_paste(&"x".repeat(899));
    assert!(!drawn(&mut chat, 80, NOON).0.last().unwrap().contains("characters"));
    chat.handle_paste("x");
    let (rows, cursor) = drawn(&mut chat, 80, NOON);
    assert!(rows.last().unwrap().ends_with("900 of 1000 characters  W5 on lenss3"));
    assert_eq!((rows.len(), cursor.0), (9, 7), "the end of a long text is shown");
    chat.handle_paste(&"x".repeat(101));
    assert_eq!(press(&mut chat, KeyCode::Enter).len(), 1, "it is not sent");
    assert_eq!(chat.input.text().len(), 1001);
}
