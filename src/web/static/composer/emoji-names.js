// Common emoji, each followed by the English name under which `:` completion and the picker's search find it.

import { t } from "../lib/i18n.js";

export const GROUPS = [
  [
    t("Faces"),
    `😀grinning 😄smile 😁grin 😆laughing 😅sweat_smile 😂joy 🤣rofl 🙂slight_smile 🙃upside_down 😉wink 😊blush 😇halo 🥰in_love 😍heart_eyes
    🤩star_struck 😘kiss 😋yum 😛tongue 🤪zany 🤗hug 🤭giggle 🤫shush 🤔thinking 🫡salute 🤨raised_eyebrow 😐neutral 😶speechless 😏smirk 😒unamused
    🙄eye_roll 😬grimace 😌relieved 😔pensive 😴sleeping 🥱yawn 😷mask 🤒sick 🤢nauseated 🤧sneeze 🥵hot 🥶cold 🫠melting 🤯mind_blown 🥳party
    😎sunglasses 🤓nerd 😕confused 😟worried 🙁sad 😮surprised 😳flushed 🥺pleading 🥲happy_tear 😢cry 😭sob 😱scream 😩weary 😤huff 😠angry 😡rage
    😈devil 💀skull 💩poop 🤡clown 👻ghost 👽alien 🤖robot 🙈see_no_evil`,
  ],
  [
    t("People"),
    `👍thumbsup 👎thumbsdown 👋wave 👏clap 🙌raised_hands 🙏pray_thanks 🤝handshake 👌ok_hand ✌️victory 🤞fingers_crossed 🤘horns 👈point_left
    👉point_right 👆point_up 👇point_down ✋hand ✊fist 🫶heart_hands 💪muscle ✍️writing 👀eyes 🧠brain 👶baby 🧑person 👩woman 👨man 🧓elder 🤷shrug
    🤦facepalm 🙋raising_hand 🙇bow 💃dancer 🏃running 🚶walking 🏊swimming 🧘yoga`,
  ],
  [
    t("Nature"),
    `🪿goose 🦆duck 🦢swan 🐦bird 🦉owl 🐧penguin 🐔chicken 🐣chick 🐶dog 🐱cat 🐭mouse 🐰rabbit 🦊fox 🐻bear 🐼panda 🦁lion 🐮cow 🐷pig 🐑sheep
    🐴horse 🦄unicorn 🐘elephant 🦔hedgehog 🐸frog 🐢turtle 🐍snake 🐟fish 🐳whale 🐙octopus 🦀crab 🐌snail 🦋butterfly 🐝bee 🐛bug 💐bouquet 🌸blossom
    🌹rose 🌻sunflower 🌷tulip 🌱seedling 🌳tree 🌵cactus 🍀clover 🍂leaves 🍄mushroom ☀️sun 🌙moon ⭐star ☁️cloud 🌧️rain ⚡lightning ❄️snow 🌈rainbow
    🔥fire 🌊ocean 🌍earth`,
  ],
  [
    t("Food and drink"),
    `🍎apple 🍊orange 🍋lemon 🍌banana 🍉watermelon 🍇grapes 🍓strawberry 🍒cherries 🍑peach 🥑avocado 🍅tomato 🥕carrot 🌶️chilli 🍞bread 🥐croissant
    🥨pretzel 🧀cheese 🍳egg 🍔burger 🍟fries 🍕pizza 🌮taco 🥗salad 🍝pasta 🍜ramen 🍚rice 🍣sushi 🍿popcorn 🍦ice_cream 🍩doughnut 🍪cookie 🎂birthday
    🍰cake 🍫chocolate ☕coffee 🍵tea 🍺beer 🍷wine 🥂cheers 🍹cocktail`,
  ],
  [
    t("Activities and things"),
    `🎉tada 🎈balloon 🎁gift 🎄christmas 🎃pumpkin 🏆trophy 🥇medal ⚽football_soccer 🏀basketball 🎾tennis 🎯target 🎲dice 🎮game 🧩puzzle 🎨art 🧶yarn
    🎵music 🎸guitar 🎹piano 🎤microphone 🎧headphones 🎬film 📷camera 📚books 📝memo 📰news 📅calendar 📌pin 📈chart 📦package ✉️mail 📣megaphone
    🔔bell 📱phone 💻computer 💡bulb 🔧wrench 🔑key 🔒lock 🔍search 💰money 💊pill ⏰alarm 🏠house ⛺tent ⛰️mountain 🏖️beach 🚲bike 🚗car 🚌bus 🚆train
    ✈️plane ⛵boat 🚀rocket`,
  ],
  [
    t("Symbols"),
    `❤️heart 🧡orange_heart 💛yellow_heart 💚green_heart 💙blue_heart 💜purple_heart 🖤black_heart 💔broken_heart 💕two_hearts ✨sparkles 💯100 💥boom
    💤zzz 💬speech ✅check ❌cross ❓question ❗exclamation ⚠️warning 🚫forbidden ♻️recycle ➕plus ➖minus ➡️arrow_right ⬅️arrow_left ⬆️arrow_up
    ⬇️arrow_down 🔴red_circle 🟢green_circle ☮️peace 🚩flag 🏁finish`,
  ],
];
